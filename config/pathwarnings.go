package config

import (
	"fmt"
	"slices"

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
func (c *indexed) droppedPathWarnings() (w []string) {
	listeners := map[string][]*Listener{} // by cluster
	for i := range c.Listeners {
		l := &c.Listeners[i]
		listeners[l.Cluster] = append(listeners[l.Cluster], l)
	}
	grants := map[string]*callerGrants{} // by the methods that a listener accepts
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Mode != Shared || l.Cluster == "" || l.reach() == reachUnix { // no kubeconfig leads to a Unix socket
			continue
		}
		// These are the listeners that [Configuration.ListenerFor] chooses instead of l.
		canReplace := func(other *Listener) bool { return other.canReplace(l) }
		if slices.ContainsFunc(listeners[""], canReplace) {
			continue
		}
		methods := fmt.Sprint(l.Identify)
		if grants[methods] == nil {
			grants[methods] = c.callerGrantsAt(l)
		}
		exposed := slices.DeleteFunc(grants[methods].grantedWith(l.Cluster), func(cluster string) bool {
			return cluster == l.Cluster || slices.ContainsFunc(listeners[cluster], canReplace)
		})
		if len(exposed) > 0 {
			w = append(w, DroppedPathWarning(l, exposed))
		}
	}
	return w
}

// callerGrants holds the clusters of each client that can authenticate at a listener. Clients with the same
// clusters share a list.
type callerGrants struct {
	all      []string              // the clusters of all lists
	having   map[string][][]string // the lists that contain a cluster
	combined bool                  // with fallThrough, one caller may have the grants of several clients
}

func (c *indexed) callerGrantsAt(l *Listener) *callerGrants {
	canAuthenticate := func(m identify.Match) bool {
		method := m.Method()
		if l.accepts(method) {
			return true
		}
		// A Unix user can get a bearer token from any listener that accepts uid.
		return method == identify.UID && l.accepts(identify.Bearer) && c.accepts(identify.UID)
	}
	g := &callerGrants{having: map[string][][]string{}}
	var lists [][]string
	listed := map[string]bool{}
	for i := range c.Clients {
		client := &c.Clients[i]
		if !slices.ContainsFunc(client.Match, canAuthenticate) {
			continue
		}
		g.combined = g.combined || client.FallThrough
		clusters := client.clusters()
		key := fmt.Sprintf("%q", clusters)
		if listed[key] {
			continue
		}
		listed[key] = true
		lists = append(lists, clusters)
		for _, cluster := range clusters {
			g.having[cluster] = append(g.having[cluster], clusters)
		}
	}
	g.all = distinct(lists...)
	return g
}

// grantedWith returns the clusters that are granted to callers who can use the given one.
func (g *callerGrants) grantedWith(cluster string) []string {
	if g.combined && len(g.having[cluster]) > 0 {
		return slices.Clone(g.all)
	}
	return distinct(g.having[cluster]...)
}

// clusters returns the cluster of each of the client's grants.
func (c *Client) clusters() []string {
	clusters := make([]string, len(c.Grants))
	for i := range c.Grants {
		clusters[i] = c.Grants[i].Cluster
	}
	return clusters
}
