package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// DroppedPathWarning returns the warning for clusters that the clients of a listener reach only
// under /clusters/NAME, although the listener has a cluster of its own.
func DroppedPathWarning(l *Listener, clusters []string) string {
	return fmt.Sprintf("listener %q serves %s only under /clusters/NAME; kubectl proxy, and kubectl --raw up to 1.33, drop that path, and then act on cluster %s: "+
		"add a listener like it on another port with cluster: %s, or remove its own cluster", l.Name, message.List(clusters), l.Cluster, clusters[0])
}

// droppedPathWarnings returns a warning for each listener at which a request that is meant for one
// cluster can be carried out in another.
func (c *Configuration) droppedPathWarnings() (w []string) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Mode != Shared || l.Cluster == "" || l.reach() == reachUnix { // no kubeconfig leads to a Unix socket
			continue
		}
		exposed := slices.DeleteFunc(c.otherGrantedClusters(l), func(cluster string) bool {
			return c.ListenerFor(l, cluster) != l
		})
		if len(exposed) > 0 {
			w = append(w, DroppedPathWarning(l, exposed))
		}
	}
	return w
}

// otherGrantedClusters returns the other clusters that are granted to callers who can use l's default
// cluster through l.
func (c *Configuration) otherGrantedClusters(l *Listener) (clusters []string) {
	var callers []*Client
	combined := false // with fallThrough, one caller may have the grants of several clients
	for i := range c.Clients {
		client := &c.Clients[i]
		canAuthenticate := slices.ContainsFunc(client.Match, func(m identify.Match) bool {
			method := methodOf(&m)
			if l.accepts(method) {
				return true
			}
			// A Unix user can get a bearer token from any listener that accepts uid.
			return method == identify.UID && l.accepts(identify.Bearer) && c.accepts(identify.UID)
		})
		if canAuthenticate {
			callers = append(callers, client)
			combined = combined || client.FallThrough
		}
	}
	combined = combined && slices.ContainsFunc(callers, func(client *Client) bool { return client.hasGrant(l.Cluster) })
	for _, client := range callers {
		if !combined && !client.hasGrant(l.Cluster) {
			continue
		}
		for _, g := range client.Grants {
			if g.Cluster != l.Cluster && !slices.Contains(clusters, g.Cluster) {
				clusters = append(clusters, g.Cluster)
			}
		}
	}
	return clusters
}

func (c *Client) hasGrant(cluster string) bool {
	return slices.ContainsFunc(c.Grants, func(g Grant) bool { return g.Cluster == cluster })
}

func (c *Client) hasPermanentGrant(cluster string) bool {
	return slices.ContainsFunc(c.Grants, func(g Grant) bool { return g.Cluster == cluster && g.OnRequest == nil })
}

// hidingWarnings warns about each client that shadows another client, so that callers who match both
// lose access to a cluster.
func (c *Configuration) hidingWarnings() (w []string) {
	var groups []int // only a client with people can be shadowed
	for i := range c.Clients {
		if c.Clients[i].People != nil {
			groups = append(groups, i)
		}
	}
	var more []string
	for i := range c.Clients {
		first := &c.Clients[i]
		var hidden []string
		advice := "set fallThrough: true on " + first.Name
		for _, j := range groups {
			if j == i {
				continue
			}
			later := &c.Clients[j]
			lost := first.hides(later)
			preferred := first.People == nil || i < j
			if len(lost) == 0 || !first.mayWinOver(later, preferred, c.Issuers) {
				continue
			}
			hidden = append(hidden, strings.Join(lost, " and ")+" of client "+later.Name)
			if slices.ContainsFunc(lost, first.hasGrant) {
				advice = "give " + first.Name + " a grant without onRequest there"
			}
		}
		if len(hidden) == 0 {
			continue
		}
		if len(w) == message.MaxListed {
			more = append(more, first.Name)
			continue
		}
		w = append(w, fmt.Sprintf("client %s hides clusters from whoever matches another client as well (%s): unless that is meant, %s",
			first.Name, message.List(hidden), advice))
	}
	if len(more) > 0 {
		w = append(w, "further clients that hide others' clusters: "+message.List(more))
	}
	return w
}

// hides returns the clusters of later that a caller loses by matching c first.
func (c *Client) hides(later *Client) (lost []string) {
	for _, g := range later.Grants {
		if slices.Contains(lost, g.Cluster) {
			continue
		}
		losesAccess := !c.hasGrant(g.Cluster) && !c.FallThrough
		losesPermanentAccess := c.hasGrant(g.Cluster) && !c.hasPermanentGrant(g.Cluster) && g.OnRequest == nil
		if losesAccess || losesPermanentAccess {
			lost = append(lost, g.Cluster)
		}
	}
	return lost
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
