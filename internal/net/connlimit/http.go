package connlimit

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
)

type trackedKey struct{}

// Enter counts an accepted connection as one of peer's, and closes others if
// that is needed to make room. Call it in [http.Server]'s ConnContext; it
// returns the context by which [Limiter.Handler] finds the connection of a
// request.
func (c *Limiter) Enter(ctx context.Context, conn net.Conn, peer Peer) context.Context {
	m := trackedOf(conn)
	if m == nil {
		return ctx
	}
	_, m.encrypted = conn.(*tls.Conn)
	c.enter(m, peer)
	return context.WithValue(ctx, trackedKey{}, m)
}

// Handler returns h, and marks a request's connection as busy while h runs. If more requests are in flight
// than there may be connections, it calls full instead.
func (c *Limiter) Handler(h, full http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m, ok := r.Context().Value(trackedKey{}).(*tracked)
		if !ok {
			h.ServeHTTP(w, r)
			return
		}
		streams := m.streams.Load()
		var begun bool
		if streams != nil {
			begun = streams.begin()
		} else {
			begun = m.begin()
		}
		if !begun {
			m.close() // already evicted; close it now, or the server would send an empty 200
			return
		}
		if streams != nil {
			defer streams.end()
		} else if detachable, ok := w.(interface{ AtEnd(func(last bool)) }); ok {
			detachable.AtEnd(m.end) // the response may stay open after h has returned
		} else {
			defer func() { m.end(w.Header().Get("Connection") == "close") }()
		}
		if c.busy.Load()+c.extraStreams.Load() > int64(c.Limit()) {
			c.refuse(Busy, m.peerConns.peer)
			w.Header().Set("Connection", "close")
			full.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}
