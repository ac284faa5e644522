package diagnosis

import (
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

// credentials adds the problems of credentials, certificates and issuers.
func (r *report) credentials(s admin.Status) {
	const renew = "renew it: see docs/operate.md#what-expires-or-grows"
	for _, c := range s.Credentials {
		if c.Error != "" {
			r.fail(errorIf(c.Refused), "credentials", "for details, "+SeeLog, "credential %s: %s", c.Name, c.Error)
		}
		if c.FromFile && r.now.After(c.ExpiresAt) { // kuberelay renews the others when they are needed
			r.add(Error, "expiry", renew, "credential %s has expired", c.Name)
		}
	}
	for _, c := range s.Certificates {
		needed := c.Kind == admin.CertificateListener || c.Kind == admin.CertificateClientCA
		switch name := strings.TrimSuffix(c.Kind+" certificate of "+c.Name, " of "); {
		case r.now.After(c.ExpiresAt):
			r.add(errorIf(needed), "expiry", renew, "the %s has expired", name)
		case c.ExpiresAt.Sub(r.now) < expiry.Soon:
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
			r.fail(errorIf(refused), "issuers", IssuerRemedy(i.Cause, i.Error),
				"issuer %s: its tokens %s, because its keys cannot be fetched: %s", i.URL, effect, i.Error)
			r.setSubject(i.URL)
		}
	}
}

// IssuerRemedy says what to do about a failed fetch of an issuer's JWKS. See [admin.IssuerStatus].
func IssuerRemedy(cause, err string) string {
	switch {
	case cause == oidcclient.CauseURL:
		return "correct the issuer's URL in the configuration: it is the iss claim of its tokens"
	case strings.Contains(err, "x509:"):
		return "set the issuer's caFile to the CA that signed its certificate"
	}
	return "check that the issuer is up, and that this host can reach it; behind a proxy, set HTTPS_PROXY for kuberelay"
}
