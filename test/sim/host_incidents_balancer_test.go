//go:build slow && !race

package sim

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// HAProxy's defaults for health checks.
const (
	balancerInterval = 2 * time.Second
	balancerFall     = 3
	balancerRise     = 2
)

// hostBalancer models a TCP load balancer that checks each host's readiness. It chooses a host for each
// new connection in turn, and never closes a connection.
type hostBalancer struct {
	fleet *fleet
	up    []atomic.Bool // by host
}

func (f *fleet) startBalancer() *hostBalancer {
	b := &hostBalancer{fleet: f, up: make([]atomic.Bool, len(f.hosts))}
	for _, h := range f.hosts {
		b.up[h.n].Store(true)
		f.opened.Go(func() { b.check(h) })
	}
	return b
}

func (b *hostBalancer) check(h *fleetHost) {
	var passed, failed int // in a row
	for b.fleet.pause(balancerInterval) {
		if h.ready() {
			passed++
			failed = 0
		} else {
			failed++
			passed = 0
		}
		switch {
		case passed == balancerRise:
			b.up[h.n].Store(true)
		case failed == balancerFall:
			b.up[h.n].Store(false)
		}
	}
}

// dial tries the next host if one refuses the connection, like HAProxy's option redispatch.
func (b *hostBalancer) dial(ctx context.Context, first int) (net.Conn, error) {
	dial := b.fleet.net.dialFrom(newProcess("balancer", "10.2.0.100"))
	for i := range b.up {
		n := (first + i) % len(b.up)
		if !b.up[n].Load() {
			continue
		}
		if c, err := dial(ctx, "tcp", hostID(b.fleet.relays[n])); err == nil {
			return c, nil
		}
	}
	return nil, errors.New("the load balancer has no backend")
}

// client returns a client whose turns begin at the first host, whatever other clients do.
func (b *hostBalancer) client(use connectionUse) *fleetClient {
	var turns atomic.Int64
	return b.fleet.newClient("https://"+serverName, use, func(ctx context.Context, _, _ string) (net.Conn, error) {
		turn := turns.Add(1)
		return b.dial(ctx, int(turn)-1)
	})
}
