package daemon

import (
	"context"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// Route returns what the requests for a cluster are forwarded to.
func (d *Daemon) Route(cluster string) *forward.Cluster {
	return d.current.Load().cluster(cluster).Route()
}

// RechecksAsStale reports whether a listener's gates would refuse an admitted request for its certificate.
func (d *Daemon) RechecksAsStale(listener string, r *http.Request) bool {
	all := d.current.Load().listeners
	l := all[slices.IndexFunc(all, func(l *frontend.Listener) bool { return l.Config().Name == listener })]
	stale := d.reloader.listeners.sharedOptions(l.Config(), l).Stale
	return stale != nil && stale(r)
}

// KnowsUID reports whether a process of a user would be authenticated as a client.
func (d *Daemon) KnowsUID(uid uint32) bool {
	peer := &identify.Peer{UIDKnown: true, UID: uid, Loopback: true}
	byUID := identify.NewAccepted([]identify.Method{identify.UID})
	_, err := d.clients.access.Load().Directory.Identify(context.Background(), new(http.Request), peer, byUID)
	return err == nil
}
