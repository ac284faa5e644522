//go:build slow

package portforward

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// leaveUnread connects to a port whose data the node never reads, and has the node end that
// connection once the data has arrived.
func leaveUnread(c *cluster, address string, size int, then func(client)) client {
	node := c.only()
	want := node.read.Load() + int64(min(size, 512<<10))
	conn := dial(c.t, address, "")
	go io.WriteString(conn, strings.Repeat("x", size))
	for tick := time.Tick(time.Millisecond); node.read.Load() < want; {
		<-tick
	}
	then(conn)
	c.endUnread <- struct{}{}
	return conn
}

func TestABlockedNodeLeavesNoConnectionSilent(t *testing.T) {
	t.Parallel()
	stay := func(client) {}
	for _, test := range []struct {
		name, port string
		size       int
		then       func(client)
	}{
		{"a refusal blocks one worker", ":23", 1000, stay},
		{"a long request blocks the whole session", ":23", 8 << 20, stay},
		{"the client has left before the refusal", ":23", 1000, func(conn client) { conn.SetLinger(0); conn.Close() }},
		{"the node reports no failure", ":25", 1000, stay},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			f := c.forward("web-1 :7 "+test.port, func(o *Options) { o.checkTimeout = 100 * time.Millisecond })
			var open []client
			for range nodeWorkers {
				open = append(open, dial(t, f.addresses[0], ""))
				open[len(open)-1].greeting()
			}
			failed := leaveUnread(c, f.addresses[1], test.size, test.then)
			for _, conn := range open {
				conn.expectReset()
			}
			if _, err := io.ReadAll(failed); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the failed connection stays open")
			}
			dial(t, f.addresses[0], "x").finish("web-1:7\nx")
			f.stop()
			close(c.said)
			var lines []string
			for line := range c.said {
				lines = append(lines, line)
			}
			if !slices.Contains(lines, "pod/web-1: the node stopped reading after a failed connection to pod web-1; its open connections were reset") {
				t.Errorf("said %q", lines)
			}
		})
	}
}

func TestAHealthySessionIsCheckedWhenNoClientIsSlowAndStaysOpen(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	s, err := newAPI(Options{Dial: c.pipe.Dial, Namespace: "ns"}).upgrade(t.Context(), "web-1")
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	s.check()
	if n := len(c.rejected); n != nodeWorkers || s.blocked.Load() {
		t.Fatalf("the node rejected %d streams, want %d; taken for blocked: %v", n, nodeWorkers, s.blocked.Load())
	}
	s.delivering.Add(1)
	s.check()
	if n := len(c.rejected) - nodeWorkers; n != 0 {
		t.Errorf("%d streams were sent during a write to a client", n)
	}
	s.delivering.Add(-1)
	for range 2 * nodeWorkers { // the postponed check follows
		<-c.rejected
	}
}
