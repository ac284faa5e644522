//go:build slow

package sim

import (
	"testing"
	"testing/synctest"
	"time"
)

// The ledger would otherwise take a request that the network held back for one that was sent after a revocation.
func TestAHeldBackRequestKeepsItsTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(&world{began: time.Now()})
		p := newProcess("relay", "10.1.0.1")
		p.latency = time.Millisecond
		l := newLink(n, p, &host{address: n.listen("server", "10.0.0.1", 6443).address})
		l.muted = true
		for _, message := range []string{"request", "ping"} {
			time.Sleep(time.Second)
			if _, err := l.ends[client].Write([]byte(message)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		l.Update(func() { l.muted = false })
		for range 2 { // the server reads the ping before the request's handler runs
			l.arrive(server)
			if _, err := l.ends[server].Read(make([]byte, 100)); err != nil {
				t.Fatal(err)
			}
		}
		if first, last := l.ends[server].heard(); first != time.Second || last != 2*time.Second {
			t.Errorf("the packets count as sent from %v to %v, want from 1s to 2s", first, last)
		}
	})
}
