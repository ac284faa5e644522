package daemon

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
)

// certificates lists the certificates in use. If a file has changed but cannot be used, the list
// still has its earlier certificate.
func (r *statusReporter) certificates() (all []admin.CertificateStatus) {
	g := r.current.Load()
	add := func(kind, name string, dates expiry.Dates) {
		if !dates.Expires.IsZero() {
			all = append(all, admin.CertificateStatus{Kind: kind, Name: name, ExpiresAt: dates.Expires.UTC(), DueAt: dates.Due.UTC()})
		}
	}
	for i, l := range g.listeners {
		name := g.config.Listeners[i].Name // unique, even while a reload renames listeners
		own, clientCA := l.Expiries()
		add(admin.CertificateListener, name, own)
		add(admin.CertificateClientCA, name, clientCA)
	}
	own, relayCA := r.host.relay.Expiries()
	add(admin.CertificateRelay, "", own)
	add(admin.CertificateRelayCA, "", relayCA)
	for _, c := range g.clusters {
		add(admin.CertificateClusterCA, c.Config().Name, c.AuthorityExpiry())
	}
	for _, path := range slices.Sorted(maps.Keys(g.issuerCAs.expires)) {
		add(admin.CertificateIssuerCA, path, g.issuerCAs.expires[path])
	}
	return all
}

// credentials lists the configured credentials, followed by those of the clusters' kubeconfigs that fail or expire.
func (r *statusReporter) credentials() (all []admin.CredentialStatus) {
	g := r.current.Load()
	for _, c := range g.config.Credentials {
		s := r.clients.refusals.Describe(g.credentials[c.Name].status())
		if disagreement := g.disagreement(c.Name); s.Error == "" && disagreement != "" {
			s.Cause = string(cause.CredentialDisputed)
			s.Error = disagreement
		}
		all = append(all, s)
	}
	for _, c := range g.clusters {
		name := r.options.kubeconfigCredential(c.Config().Name)
		if s, worthListing := kubeconfigCredentialStatus(g.config, c, name); worthListing && g.credentials[name] == nil {
			all = append(all, s)
		}
	}
	return all
}

// expiring lists the clients' credentials that are due for renewal. A stored credential is omitted as soon
// as its file is replaced.
func (r *statusReporter) expiring() []admin.ExpiringStatus {
	g := r.current.Load()
	all := r.clients.counts.Expiring(r.clients.access.Load(), time.Now())
	return slices.DeleteFunc(all, func(e admin.ExpiringStatus) bool {
		c := g.credentials[e.Name]
		return e.Kind == "stored" && (c == nil || !c.status().ExpiresAt.Equal(e.ExpiresAt))
	})
}

// crlExpiries returns when the certificate revocation lists expire, for each listener that has any.
func (r *statusReporter) crlExpiries() map[string]time.Time {
	all := make(map[string]time.Time)
	for _, l := range r.current.Load().listeners {
		if expires := l.RevocationsExpire(); !expires.IsZero() {
			all[l.Config().Name] = expires
		}
	}
	return all
}
