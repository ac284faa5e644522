package readiness

import (
	"sync/atomic"
	"time"
)

// reconnectDelay is how long a load balancer takes to notice that a host is unready, with HAProxy's default of
// three checks 2 s apart. Before that, a new connection may come back to this host.
const reconnectDelay = 6 * time.Second

// Reconnects decides when clients should open a new connection, which a load balancer then sends to another host.
// Without a ready peer, that would cost a handshake for each error, and replace the error with a TLS failure.
// The zero value is ready to use.
type Reconnects struct {
	since atomic.Pointer[map[string]time.Time] // by cluster; the map is immutable
}

// Update sets the clusters for which this host is unready while a peer is ready. Only one goroutine may call it.
func (r *Reconnects) Update(clusters []string, now time.Time) {
	next := make(map[string]time.Time, len(clusters))
	for _, name := range clusters {
		since, continues := r.load()[name]
		if !continues {
			since = now
		}
		next[name] = since
	}
	r.since.Store(&next)
}

// Due reports whether a cluster's clients should reconnect after a failed request. Those of a local listener can
// reach no other host.
func (r *Reconnects) Due(l *Listener, cluster string, now time.Time) bool {
	since, found := r.load()[cluster]
	return found && now.Sub(since) >= reconnectDelay && l.onNetwork()
}

func (r *Reconnects) load() map[string]time.Time {
	if since := r.since.Load(); since != nil {
		return *since
	}
	return nil
}
