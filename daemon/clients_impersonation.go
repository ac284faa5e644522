package daemon

import (
	"context"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var impersonationTrialGuard = guard.At("trials of impersonation")

// tryImpersonation tests whether the clusters honour impersonation. It does so at startup, after a reload,
// when a credential's file or a kubeconfig's server has changed, and again while requests rely on it.
func (cs *clients) tryImpersonation(ctx context.Context) {
	var g *generation
	var users map[credcheck.Use][]*header.As // computed from g
	o := credcheck.Options{Log: cs.log.Named("credential"), Event: cs.events.Add}
	cs.refusals.RunTrials(auth.Unattended(ctx), o, func(ctx context.Context) map[credcheck.Use]credcheck.Trial {
		if latest := cs.current.Load(); latest != g {
			g = latest
			users = impersonated(latest.config)
		}
		trials := make(map[credcheck.Use]credcheck.Trial, len(users))
		for use, whom := range users {
			c := g.credentials[use.Credential]
			if c == nil || c.config.Caller {
				continue
			}
			if as := c.live.As(); as != nil { // from the credential's kubeconfig
				whom = append(slices.Clip(whom), as)
			}
			if len(whom) > 0 {
				trials[use] = newTrial(ctx, g, use, whom)
			}
		}
		return trials
	})
}

// impersonated returns the users that each credential impersonates at each cluster.
func impersonated(cfg *config.Configuration) map[credcheck.Use][]*header.As {
	users := map[credcheck.Use][]*header.As{}
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for _, grant := range c.Grants {
			use := credcheck.Use{Credential: grant.Credential, Cluster: grant.Cluster}
			users[use] = append(users[use], whoami.Users(grant.Impersonate, c.AllowImpersonation.Users...)...)
		}
	}
	return users
}

func newTrial(ctx context.Context, g *generation, use credcheck.Use, users []*header.As) credcheck.Trial {
	credential := g.credentials[use.Credential].live
	route := g.cluster(use.Cluster).Route()
	origin := g.cluster(use.Cluster).Origin()
	var lease *auth.Lease
	if _, fromFile := credential.Expiry(); fromFile { // a plugin is not run just to look for a change
		lease, _ = credential.Lease(ctx) // Try will report the same error
	}
	return credcheck.Trial{Version: [3]any{g, lease, origin}, Try: func(ctx context.Context, upstream string) error {
		return credcheck.TryImpersonation(ctx, route, upstream, credential, users)
	}}
}
