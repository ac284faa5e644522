package daemon

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// certificates lists the certificates in use. A file that was changed, but cannot be used, does
// not count.
func (w wiring) certificates() (all []admin.CertificateStatus) {
	g := w.d.current.Load()
	if g == nil {
		return nil
	}
	add := func(kind, name string, expires time.Time) {
		if !expires.IsZero() {
			all = append(all, admin.CertificateStatus{Kind: kind, Name: name, ExpiresAt: expires.UTC()})
		}
	}
	for i, l := range g.listeners {
		name := g.config.Listeners[i].Name // unique, even while a reload renames listeners
		own, clientCA := l.Expiries()
		add(admin.CertificateListener, name, own)
		add(admin.CertificateClientCA, name, clientCA)
	}
	own, authority := w.d.relay.Expiries()
	add(admin.CertificateRelay, "", own)
	add(admin.CertificateRelayCA, "", authority)
	for _, c := range g.clusters {
		add(admin.CertificateClusterCA, c.Config().Name, cluster.AuthorityExpiry(c))
	}
	for _, path := range slices.Sorted(maps.Keys(g.issuerCAs)) {
		add(admin.CertificateIssuerCA, path, g.issuerCAs[path])
	}
	return all
}

// credentials lists the configured credentials, and then those of the clusters' kubeconfigs
// that are read from a file and expire.
func (w wiring) credentials() (all []admin.CredentialStatus) {
	g := w.d.current.Load()
	if g == nil {
		return nil
	}
	for _, c := range g.config.Credentials {
		all = append(all, w.d.refusals.Describe(g.credentials[c.Name].status()))
	}
	for _, c := range g.clusters {
		name := w.ownCredential(c.Config().Name)
		if at, fromFile := cluster.CredentialExpiry(c); fromFile && !at.IsZero() && g.credentials[name] == nil {
			all = append(all, admin.CredentialStatus{Name: name, ExpiresAt: at, FromFile: true})
		}
	}
	return all
}

// issuerCAs returns when the authorities of OpenID Connect issuers expire, by the file's path.
// Like the authorities themselves, they are read once for each generation.
func issuerCAs(c *config.Configuration) map[string]time.Time {
	all := make(map[string]time.Time)
	for _, path := range configdiff.IssuerCAFiles(c) {
		text, _ := textfile.Read(path) // an unreadable file fails the generation elsewhere
		all[path] = expiry.Last(crl.Authorities(text))
	}
	return all
}
