package daemon

import (
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// gauges reads the state for a scrape, from the sources of [statusReporter.report]. A cluster whose state cannot
// be read within a second (stall.QueryTimeout) is shown with its last known state.
func (r *statusReporter) gauges() admin.GaugeState {
	g := r.current.Load()
	clusters := r.clusters(g)
	notices, _ := r.views.notices.Get()
	s := admin.GaugeState{
		CredentialExpiries: r.credentialExpiries(g),
		Revoked:            countUnexpired(r.clients.access.Load().Revoked.Until, time.Now()),
		NoticesWaiting:     notices,
		Clusters:           clusters(),
	}
	if r.options.ConfigFile != "" {
		s.Config = r.reloads().status(r.options.ConfigFile, g.hash)
	}
	return s
}

// countUnexpired counts the revocations that are in force. Expired ones stay in the map until it is replaced.
func countUnexpired(revoked map[string]time.Time, now time.Time) (n int) {
	for _, until := range revoked {
		if until.IsZero() || now.Before(until) {
			n++
		}
	}
	return n
}

// credentialExpiries takes no lock. Unlike [statusReporter.credentials], it includes the credential of a
// kubeconfig's exec plugin.
func (r *statusReporter) credentialExpiries(g *generation) map[string]time.Time {
	all := make(map[string]time.Time, len(g.clusters)+len(g.credentials))
	for name, c := range g.byName {
		at, _ := c.CredentialExpiry()
		all[r.options.kubeconfigCredential(name)] = at
	}
	for name, c := range g.credentials {
		if at, _ := c.live.Expiry(); !at.IsZero() {
			all[name] = at
		}
	}
	return all
}
