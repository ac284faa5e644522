package testdaemon

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/daemon"
)

// AwaitInFlight waits until n requests are in flight.
func (r *Relay) AwaitInFlight(n int64) {
	r.T.Helper()
	r.Await(fmt.Sprintf("%d requests in flight", n), func() bool { return r.Daemon.Status().InFlight.Requests == n })
}

// State is what the status says of a server. It waits until the server is listed: if the machine
// stalls for a second, a status has the cluster as it last was, which at first is empty.
func (r *Relay) State(server int) (state admin.UpstreamStatus) {
	r.T.Helper()
	AwaitStatus(r.T, r.Daemon, fmt.Sprintf("server %d is in the status", server), func(s admin.Status) bool {
		for _, state = range s.Clusters[0].Upstreams {
			if state.ID == r.Servers[server].Addr {
				return true
			}
		}
		return false
	})
	return state
}

// patience is for what takes milliseconds, but not on a busy machine.
const waitLimit = time.Minute

// poll reports whether a condition becomes true within patience. The pauses grow to 100 ms:
// many conditions read the whole status or all metrics, and would keep a core busy.
func poll(holds func() bool) bool {
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > waitLimit {
			return false
		}
		<-time.After(min(5*time.Millisecond+waited/10, 100*time.Millisecond))
	}
	return true
}

// AwaitState waits until the status shows a server in a state, and the balancer has that state too.
func (r *Relay) AwaitState(server int, want string) {
	r.T.Helper()
	reached := func() bool {
		s := r.State(server)
		return s.State == want && r.applied(s)
	}
	if !poll(reached) {
		r.T.Fatalf("server %d is %+v, want %s", server, r.State(server), want)
	}
}

// applied reports whether a server's state has reached the balancer and the log. The status shows
// the state before that, and its event afterwards.
func (r *Relay) applied(s admin.UpstreamStatus) bool {
	if time.Since(s.Since) > 5*time.Second { // An initial state has no event, and old events are dropped.
		return true
	}
	return slices.ContainsFunc(r.Daemon.Status().Events, func(e admin.Event) bool {
		return e.Kind == admin.EventState && e.Upstream == s.ID && !e.At.Before(s.Since)
	})
}

// AwaitStatus waits until something holds of a daemon's status.
func AwaitStatus(t testing.TB, d *daemon.Daemon, what string, holds func(admin.Status) bool) {
	t.Helper()
	if !poll(func() bool { return holds(d.Status()) }) {
		t.Fatalf("not within %v: %s; status %+v", waitLimit, what, d.Status())
	}
}

// Await waits until something holds.
func (r *Relay) Await(what string, holds func() bool) {
	r.T.Helper()
	Eventually(r.T, what, holds)
}

// Eventually waits until something holds. The limit allows for a busy machine.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !poll(holds) {
		t.Fatalf("within %v: not %s", waitLimit, what)
	}
}
