package daemon

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/accessrecord"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
	"github.com/kuberelay/kuberelay/internal/cred/signingkey"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// clients handles authentication and authorization on shared listeners. It holds the state that outlives a
// reload, and builds each generation's [accesscontrol.Access] from that state.
type clients struct {
	*base
	access atomic.Pointer[accesscontrol.Access] // the current access rules; only the enforcer stores them

	now      func() time.Time // the clock for verifying client credentials
	key      signingkey.File  // the minter's; guarded by the reloader's lock
	minter   *identify.Minter
	issuers  *identify.Issuers
	users    *identify.Users
	counts   accesscontrol.Counts
	refusals credcheck.Monitor // tracks which of the grants' credentials the clusters refuse
	shells   *recording.Recorder
	recorder *accessrecord.Recorder // nil without a configuration file
}

func newClients(b *base) *clients {
	cs := &clients{base: b, now: time.Now, issuers: identify.NewIssuers(time.Now), users: identify.NewUsers()}
	cs.key.Path = b.options.signingKeyFile(b.initial)
	cs.key.Key = signingkey.Load(cs.key.Path, b.log)
	cs.minter = identify.NewMinter(cs.key.Key, time.Now)
	cs.shells = recording.New(b.log.Named("recording"), func(n recording.Notice) {
		observe.Recordings(cs.access.Load().Audit, n)
	})
	cs.recorder = cs.newRecorder()
	machine, _ := os.Hostname() // without a name, audit events and recordings name no host
	cs.shells.Host = cmp.Or(b.initial.Gossip.NodeName, machine)
	b.metrics.Registry().MustRegister(cs.shells)
	return cs
}

// signingKeyFile returns where a daemon that starts with cfg looks for its signing key.
func (o Options) signingKeyFile(cfg *config.Configuration) string {
	if o.SigningKeyFileFor != nil {
		return o.SigningKeyFileFor(cfg)
	}
	return o.SigningKeyFile
}

var (
	userWatchGuard       = guard.At("users of the system")
	issuerWatchGuard     = guard.At("issuers")
	credentialCheckGuard = guard.At("check of refused credentials")
)

// start begins the background work. usersChanged is called when a Unix user's ID has changed.
func (cs *clients) start(usersChanged func()) {
	cs.life.loop(userWatchGuard, func(ctx context.Context) {
		cs.users.Follow(ctx, func() *identify.Directory { return cs.access.Load().Directory }, usersChanged)
	})
	cs.life.loop(impersonationTrialGuard, cs.tryImpersonation)
	cs.life.loop(issuerWatchGuard, cs.watchIssuers)
	cs.life.loop(credentialCheckGuard, func(ctx context.Context) {
		cs.refusals.Run(ctx, credcheck.Options{
			Log: cs.log.Named("credential"), Event: cs.events.Add,
			Check: cs.checkCredential, LacksRoles: cs.lacksRoles, Next: cs.nextCredential,
			Disputed: func(use credcheck.Use) bool { return cs.current.Load().disagreement(use.Credential) != "" },
		})
	})
	cs.shells.Run(cs.life.ctx, &cs.life.work)
}

// checkCredential asks a cluster whether it accepts a credential with which a request has failed.
func (cs *clients) checkCredential(ctx context.Context, use credcheck.Use) (refused bool, err error) {
	g := cs.current.Load()
	granted := slices.ContainsFunc(g.config.Clients, func(c config.Client) bool {
		return slices.ContainsFunc(c.Grants, func(g config.Grant) bool {
			return g.Credential == use.Credential && g.Cluster == use.Cluster
		})
	})
	if !granted { // a reload has removed the last grant
		return false, nil
	}
	status, err := g.cluster(use.Cluster).Route().Authenticate(auth.Unattended(ctx), g.credentials[use.Credential].live)
	if err == nil && status >= http.StatusInternalServerError {
		err = errors.New(http.StatusText(status))
	}
	return status == http.StatusUnauthorized, err
}

// Package forward finds a grant's credential through this interface.
var _ forward.WrappedCredential = credcheck.Watched{}

// disagreement says which API servers refuse a credential that others accept. It returns "" if there are none.
func (g *generation) disagreement(credential string) string {
	if g.credentials[credential] == nil { // a reload has removed it
		return ""
	}
	for _, c := range g.clusters {
		if accepting, refusing := c.Route().Dispute(g.credentials[credential].live); refusing != nil {
			return "the API servers of cluster " + c.Config().Name + " disagree: accepted by " + message.List(accepting) +
				", but not by " + message.List(refusing)
		}
	}
	return ""
}

// watchIssuers keeps the JWKS of each OpenID Connect issuer current. It reports when fetching starts to
// fail, and when it recovers.
func (cs *clients) watchIssuers(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	failing := make(map[string]bool) // by URL
	for {
		for _, issuer := range cs.access.Load().Directory.Issuers() {
			issuer.Watch()
			s := issuer.State()
			switch {
			case s.Err != nil && !failing[s.URL] && ctx.Err() == nil:
				cs.log.Warn("cannot fetch the keys of an issuer",
					zap.String("issuer", s.URL), zap.Int("usableKeys", s.Keys), zap.Error(s.Err))
				cs.event(admin.EventIssuer, "cannot fetch the keys of "+s.URL+": "+s.Err.Error())
			case s.Err == nil && failing[s.URL]:
				cs.log.Info("the issuer responds again", zap.String("issuer", s.URL))
				cs.event(admin.EventIssuer, s.URL+" responds again")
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

func (cs *clients) newAuditLog(c audit.Config) (*audit.Log, error) {
	return audit.Open(c, audit.Options{
		Host:    cs.shells.Host,
		Log:     cs.log.Named("audit"),
		OnEvent: func(stage audit.Stage) { cs.metrics.AuditEvent(string(stage)) },
		OnError: func(error) { cs.metrics.AuditError() },
		Pulse:   cs.pulse.Of(stuckAudit),

		OnForwardedCut: cs.metrics.AuditForwardedCut,
	})
}
