package daemon

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy"
)

var watchingIssuers = guard.At("issuers")

// watchIssuers keeps the keys of OpenID Connect issuers current, and reports when that begins
// to fail, and when it works again.
func (d *Daemon) watchIssuers(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	failing := make(map[string]bool) // by URL
	for {
		for _, issuer := range d.access.Load().Directory.Issuers() {
			issuer.Watch()
			s := issuer.State()
			switch {
			case s.Err != nil && !failing[s.URL] && ctx.Err() == nil:
				d.log.Warn("cannot fetch the keys of an issuer", zap.String("issuer", s.URL), zap.Int("usableKeys", s.Keys), zap.Error(s.Err))
				d.events.Add(admin.Event{Kind: admin.EventIssuer, Text: "cannot fetch the keys of " + s.URL + ": " + s.Err.Error()})
			case s.Err == nil && failing[s.URL]:
				d.log.Info("the issuer answers again", zap.String("issuer", s.URL))
				d.events.Add(admin.Event{Kind: admin.EventIssuer, Text: s.URL + " answers again"})
			}
			failing[s.URL] = s.Err != nil
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// issuersOf is what the status and the metrics show of the issuers in force.
func issuersOf(a *proxy.Access) (all []admin.IssuerStatus) {
	if a == nil {
		return nil
	}
	for _, issuer := range a.Directory.Issuers() {
		s := issuer.State()
		status := admin.IssuerStatus{URL: s.URL, Keys: s.Keys, FetchedAt: s.Fetched.UTC(), ExpiresAt: s.Expires.UTC()}
		if s.Err != nil {
			status.Error = s.Err.Error()
		}
		all = append(all, status)
	}
	return all
}
