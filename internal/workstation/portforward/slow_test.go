//go:build slow

package portforward

import (
	"io"
	"testing"
	"time"
)

// Each download holds up a session, and a kept connection prevents that session from closing.
func TestSlowReadersCostFewSessionsAndNoSecondConnectionAtThePod(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	f := c.forward("web-1 :7 :19", func(o *Options) { o.openTimeout = 20 * time.Millisecond })
	const rounds = maxPerPod + 2
	var kept []client
	downloads := make(chan client, rounds)
	for range rounds {
		conn := dial(t, f.addresses[0], "")
		for answered := false; !answered; { // if all sessions are held up, a download has to end first
			conn.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := conn.r.Peek(1); err == nil {
				answered = true
			} else if len(downloads) > 0 {
				io.Copy(io.Discard, <-downloads)
			}
		}
		conn.SetDeadline(time.Now().Add(deadline))
		conn.greeting()
		kept = append(kept, conn)
		download := dial(t, f.addresses[1], "")
		download.greeting()
		downloads <- download
		for last, tick := int64(-1), time.Tick(100*time.Millisecond); c.flooded.Load() != last; <-tick {
			last = c.flooded.Load()
		}
	}
	close(downloads)
	for download := range downloads {
		go io.Copy(io.Discard, download)
	}
	for _, conn := range kept {
		conn.finish("")
	}
	if sessions, accepted := c.upgrades.Load(), c.accepted.Load(); sessions < 2 || c.mostSessions.Load() > maxPerPod || accepted != 2*rounds {
		t.Errorf("%d sessions, %d at once, and %d connections at the pod; want 2 to %d sessions at once, and %d connections",
			sessions, c.mostSessions.Load(), accepted, maxPerPod, 2*rounds)
	}
}
