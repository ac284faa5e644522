package grant

import (
	"strings"
	"unicode"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// terms are the configured conditions under which a client may request a grant.
type terms struct {
	cluster, policy string
	config.OnRequest
}

// offers are the terms of all requestable grants, by the name of the configured client.
type offers map[string][]terms

func offersOf(cfg *config.Configuration) offers {
	all := make(offers)
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for _, g := range c.Grants {
			if g.OnRequest != nil {
				all[c.Name] = append(all[c.Name], terms{g.Cluster, g.Policy, *g.OnRequest})
			}
		}
	}
	return all
}

// to returns the terms of the grants that a client or CLIENT/PERSON can request.
func (o offers) to(name string) []terms {
	return o[revocable.Name(name).Client()]
}

// find returns the terms of a grant. They are zero if a reload has removed the grant.
func (o offers) find(name decision.GrantName) (t terms, found bool) {
	for _, t := range o.to(name.Client) {
		if t.cluster == name.Cluster && t.policy == name.Policy {
			return t, true
		}
	}
	return t, false
}

// wellFormed reports whether a decision is a complete access request. No client has an unprintable name, and
// targets are hashes of names with NULs between them.
func wellFormed(i gossip.Decision) bool {
	unprintable := strings.ContainsFunc(i.Name, func(c rune) bool { return !unicode.IsPrint(c) })
	return !unprintable && i.Request != "" && !i.Until.IsZero()
}

// resolve returns the grant that a decision is about, and whether the configuration permits it.
func (o offers) resolve(i gossip.Decision) (g Grant, permitted bool) {
	for _, t := range o.to(i.Name) {
		if name := (decision.GrantName{Client: i.Name, Cluster: t.cluster, Policy: t.policy}); name.Target() == i.Target {
			g = fromDecision(i, name)
			return g, t.permit(&g)
		}
	}
	return fromDecision(i, decision.GrantName{Client: i.Name}), false
}

// permit reports whether the terms agree with a grant, which a host with another configuration
// may have decided.
func (t *terms) permit(g *Grant) bool {
	if g.State == Pending {
		return g.Wanted <= t.MaxFor && !t.isOutdated(g)
	}
	return g.Until.Sub(g.Since) <= t.MaxFor && len(g.ApprovedBy) >= t.Approvals
}

// isOutdated reports whether a pending request already has all the approvals that the terms require. Such a
// request was made when more were needed. Nobody has approved it under the current terms, so the client has
// to repeat it.
func (t *terms) isOutdated(g *Grant) bool { return len(g.ApprovedBy) >= t.Approvals }
