package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// hidingWarnings warns about each client that shadows another client, so that callers who match both
// lose access to a cluster.
func (c *Configuration) hidingWarnings() (w []string) {
	people := c.peopleByCluster()
	var more []string
	for i := range c.Clients {
		switch {
		case !c.hidesAny(i, people):
		case len(w) < message.MaxListed:
			w = append(w, c.hidingWarning(i))
		default:
			more = append(more, c.Clients[i].Name)
		}
	}
	if len(more) > 0 {
		w = append(w, "further clients that hide others' clusters: "+message.List(more))
	}
	return w
}

// hidingWarning returns the warning about a client for which hidesAny is true.
func (c *Configuration) hidingWarning(i int) string {
	first := &c.Clients[i]
	own := first.grantsByCluster()
	var hidden []string
	advice := "set fallThrough: true on " + first.Name
	for j := range c.Clients {
		later := &c.Clients[j]
		if later.People == nil || !c.mayShadow(i, j) {
			continue
		}
		var lost []string
		for _, g := range later.Grants {
			if first.hides(own[g.Cluster], g.OnRequest == nil) {
				lost = append(lost, g.Cluster)
			}
		}
		if len(lost) == 0 {
			continue
		}
		hidden = append(hidden, strings.Join(distinct(lost), " and ")+" of client "+later.Name)
		if slices.ContainsFunc(lost, func(cluster string) bool { return own[cluster].granted }) {
			advice = "give " + first.Name + " a grant without onRequest there"
		}
	}
	return fmt.Sprintf("client %s hides clusters from whoever matches another client as well (%s): unless that is meant, %s",
		first.Name, message.List(hidden), advice)
}

// hides reports whether a caller who is authenticated as c loses another client's grant for a cluster. own
// are the grants of c for that cluster, and permanent describes the other grant.
func (c *Client) hides(own clusterGrants, permanent bool) bool {
	if !own.granted {
		return !c.FallThrough
	}
	return permanent && !own.permanent
}

// peopleGrants holds the grants of clients with people. Only such clients can be shadowed.
type peopleGrants struct {
	clusters []string
	at       map[string][]peopleGrant // by cluster
}

type peopleGrant struct {
	client    int // the index in [Configuration.Clients]
	permanent bool
}

// peopleByCluster groups the grants by their clients' methods, because matches of different methods never
// overlap. The last clients come first, as they are the most likely to be shadowed.
func (c *Configuration) peopleByCluster() map[identify.Method]*peopleGrants {
	all := map[identify.Method]*peopleGrants{}
	for _, method := range identify.Methods() {
		p := &peopleGrants{at: map[string][]peopleGrant{}}
		for j, client := range slices.Backward(c.Clients) {
			if client.People == nil || !client.hasMethod(method) {
				continue
			}
			for _, g := range client.Grants {
				if p.at[g.Cluster] == nil {
					p.clusters = append(p.clusters, g.Cluster)
				}
				p.at[g.Cluster] = append(p.at[g.Cluster], peopleGrant{j, g.OnRequest == nil})
			}
		}
		all[method] = p
	}
	return all
}

func (c *Client) hasMethod(method identify.Method) bool {
	return slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.Method() == method })
}

// hidesAny reports whether client i hides a cluster of any other client. It looks only at the clusters
// that could be hidden.
func (c *Configuration) hidesAny(i int, people map[identify.Method]*peopleGrants) bool {
	first := &c.Clients[i]
	own := first.grantsByCluster()
	for method, p := range people {
		if !first.hasMethod(method) {
			continue
		}
		clusters := p.clusters
		if first.FallThrough {
			clusters = first.clusters()
		}
		for _, cluster := range clusters {
			if own[cluster].permanent {
				continue
			}
			isHidden := func(g peopleGrant) bool { return first.hides(own[cluster], g.permanent) && c.mayShadow(i, g.client) }
			if slices.ContainsFunc(p.at[cluster], isHidden) {
				return true
			}
		}
	}
	return false
}

// mayShadow reports whether somebody who matches client i and client j, which has people, can be
// authenticated as client i.
func (c *Configuration) mayShadow(i, j int) bool {
	preferred := c.Clients[i].People == nil || i < j
	return i != j && c.Clients[i].mayWinOver(&c.Clients[j], preferred, c.Issuers)
}

// mayWinOver reports whether somebody who matches both clients can be authenticated as c. A match for a Unix
// user wins over one for a Unix group. For all other matches, preferred says whether c wins.
func (c *Client) mayWinOver(other *Client, preferred bool, issuers []identify.IssuerConfig) bool {
	for i := range c.Match {
		for j := range other.Match {
			ours := &c.Match[i]
			theirs := &other.Match[j]
			wins := preferred
			if (ours.UnixGroup == "") != (theirs.UnixGroup == "") {
				wins = ours.UnixGroup == ""
			}
			if wins && ours.MayOverlap(theirs, issuers) {
				return true
			}
		}
	}
	return false
}

// mayOverlap reports whether somebody can match both clients.
func (c *Client) mayOverlap(other *Client, issuers []identify.IssuerConfig) bool {
	for i := range c.Match {
		for j := range other.Match {
			if c.Match[i].MayOverlap(&other.Match[j], issuers) {
				return true
			}
		}
	}
	return false
}
