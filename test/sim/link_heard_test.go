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
	synctest.Test(t, func(t *testing.T) { // its clock stands still between the reads
		w := &world{began: time.Now().Add(-time.Minute)}
		l := newLink(newNetwork(w), newProcess("relay", "10.1.0.1"), &host{})
		read := func(sentAt time.Duration) {
			l.transit[server].sent = []packet{{bytes: []byte("message"), at: sentAt}}
			l.arrive(server)
			if _, err := l.ends[server].Read(make([]byte, 100)); err != nil {
				t.Fatal(err)
			}
		}

		read(time.Second)     // the request
		read(2 * time.Second) // a ping, before the request's handler runs
		if first, last := l.ends[server].heard(); first != time.Second || last != 2*time.Second {
			t.Errorf("the packets count as sent from %v to %v, want from 1s to 2s", first, last)
		}

		w.began = w.began.Add(-time.Second) // a second passes
		read(3 * time.Second)
		if first, _ := l.ends[server].heard(); first != 3*time.Second {
			t.Errorf("a later request counts as sent at %v, want 3s", first)
		}
	})
}
