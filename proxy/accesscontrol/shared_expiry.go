package accesscontrol

import (
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// shortLived is the lifetime up to which another CA's certificate is assumed to be renewed automatically.
const shortLived = 24 * time.Hour

// noteExpiries records which of the request's credentials need manual renewal, and adds a warning to the
// response if one expires soon.
func (s shared) noteExpiries(h http.Header) {
	c := s.Caller
	warns := s.Target.Verb != "watch" && s.Protocol == "" // nobody may be looking when a stream is opened
	use := func(key credentialKey, start, end time.Time) bool {
		return c.Client.Seen.credentials().use(key, start, end, &c.Identity, s.Start, warns)
	}
	warn := func(what string, end time.Time, advice string) {
		localreply.Warn(h, "kuberelay: "+what+" expires at "+end.UTC().Format(time.RFC3339)+": "+advice)
	}
	if start, end, ok := c.Identity.Validity(identify.Bearer); ok {
		use(credentialKey{kind: "token"}, start, end)
	}
	if start, end, ok := c.Identity.Validity(identify.Certificate); ok {
		own := authority.Generated(s.HTTP.TLS.PeerCertificates[0].Issuer)
		if !own && end.Sub(start) <= shortLived {
			end = time.Time{}
		}
		if use(credentialKey{kind: "certificate"}, start, end) {
			advice := "get a new one from its CA"
			if own {
				advice = "ask kuberelay's operator for a new kubeconfig, from: kuberelay kubeconfig --client=" + c.Identity.Client
			}
			warn("your client certificate", end, advice)
		}
	}
	if s.Lease != nil && c.usesStoredCredential() {
		key := credentialKey{"stored", c.Grant.Credential}
		start := time.Time{}
		end := s.Lease.Expiry()
		if !end.IsZero() && !c.Client.Seen.credentials().has(key, end) { // parse a token only once
			start = s.leaseStart()
		}
		if use(key, start, end) {
			warn("the credential that is stored for you", end, c.renewalAdvice())
		}
	}
}

// leaseStart returns when the injected credential became valid, or the zero time if that is unknown.
func (s shared) leaseStart() time.Time {
	if c := s.Lease.Certificate(); c != nil && c.Leaf != nil && c.Leaf.NotAfter.Equal(s.Lease.Expiry()) {
		return c.Leaf.NotBefore
	}
	return expiry.IssuedAt(strings.TrimPrefix(s.Lease.Authorization().Reveal(), "Bearer "))
}

// usesStoredCredential reports whether kuberelay users add has stored the grant's credential.
func (c *Caller) usesStoredCredential() bool {
	return strings.HasSuffix(c.Grant.Credential, c.Client.Name) && // saves most requests an allocation
		c.Grant.Credential == usercred.Name(c.Grant.Cluster.Name, c.Client.Name)
}

func (c *Caller) renewalAdvice() string {
	return "get a new kubeconfig, and ask kuberelay's operator to run: " +
		usercred.RenewCommand(c.Grant.Cluster.Name, c.Client.Name)
}
