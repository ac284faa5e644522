package diagnosis

import (
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

// credentials adds the problems of credentials, certificates and issuers.
func (r *report) credentials(s admin.Status) {
	const renew = "renew it: see docs/certificates.md#what-expires"
	for _, c := range s.Credentials {
		expired := c.FromFile && r.now.After(c.ExpiresAt) // kuberelay renews the others when they are needed
		why := cause.Cause(c.Cause)
		if c.Error != "" {
			remedy := r.remedy(why, clusterNamed(s, c.Cluster))
			add := r.fail
			if why == cause.ProbeCredentialRefused { // doctor's own probes fail with it
				add = r.add
			}
			add(errorIf(why.Severity() == cause.Error), "credentials", remedy, "credential %s: %s", c.Name, c.Error)
		}
		if expired && (c.Cluster == "" || c.Error == "") { // the error of a kubeconfig's credential says so itself
			r.add(Error, "expiry", renew, "credential %s has expired", c.Name)
		}
	}
	for _, c := range s.Certificates {
		needed := c.Kind == admin.CertificateListener || c.Kind == admin.CertificateClientCA
		switch name := strings.TrimSuffix(c.Kind+" certificate of "+c.Name, " of "); {
		case r.now.After(c.ExpiresAt):
			r.add(errorIf(needed), "expiry", renew, "the %s has expired", name)
		case r.now.After(c.DueAt):
			r.add(Warning, "expiry", renew, "the %s expires in %s", name, r.distance(c.ExpiresAt))
		}
	}
	if n := len(s.Expiring); n > 0 {
		r.add(Warning, "expiry", renew, "a certificate or token of client %s is due for renewal (%d in total)", s.Expiring[0].Client, n)
	}
	for _, i := range s.Issuers {
		refused := r.now.After(i.ExpiresAt)
		effect := "are refused"
		if !refused {
			effect = "will be refused in " + r.distance(i.ExpiresAt)
		}
		if i.Error != "" {
			r.fail(errorIf(refused), "issuers", IssuerRemedy(i.Cause),
				"issuer %s: its tokens %s, because its keys cannot be fetched: %s", i.URL, effect, i.Error)
			r.setSubject(i.URL)
		}
	}
}

// clusterNamed returns the zero value if there is no such cluster.
func clusterNamed(s admin.Status, name string) admin.ClusterStatus {
	for _, c := range s.Clusters {
		if c.Name == name {
			return c
		}
	}
	return admin.ClusterStatus{}
}

// IssuerRemedy says what to do about a failed fetch of an issuer's JWKS. why is an [admin.IssuerStatus.Cause].
func IssuerRemedy(why string) string {
	switch why {
	case oidcclient.CauseURL:
		return "correct the issuer's URL in the configuration: it is the iss claim of its tokens"
	case oidcclient.CauseCertificate:
		return "set the issuer's caFile to the CA that signed its certificate"
	}
	return "check that the issuer is up, and that this host can reach it; behind a proxy, set HTTPS_PROXY for kuberelay"
}
