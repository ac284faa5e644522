package accesscontrol_test

import (
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedRevocationEndsWaitingRequests: a request that is held until an API server
// is back, and those that wait for their answers. A write may have been processed: a 401
// would say that it was not.
func TestSharedRevocationEndsWaitingRequests(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
		testdaemon.QuickProbes(cfg)
	})
	r.Handle(testdaemon.Pods, fakeapi.Never())
	ask := func(method, mark, token string) *testdaemon.Wire {
		w := r.Connect("proxy")
		w.Send(testdaemon.Lines(method + " " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0\n" + testdaemon.MarkHeader + ": " + mark + testdaemon.Bearer(token)))
		return w
	}
	write, read := ask("POST", "write", testdaemon.AliceToken), ask("GET", "read", testdaemon.AliceToken)
	r.Servers[0].Await("POST "+testdaemon.Pods, 1)
	r.Servers[0].Await("GET "+testdaemon.Pods, 1)
	r.Revoke("alice")
	if got := write.Receive("POST"); got.Code != 502 || got.Header.Get("Retry-After") != "" || !strings.Contains(got.Body, "may have been processed: ") {
		t.Errorf("a write that waits for its answer: %d %v %s", got.Code, got.Header, got.Body)
	}
	if got := read.Receive("GET"); got.Code != 401 || got.Header.Get("Retry-After") != "" {
		t.Errorf("a read that waits for its answer: %d %v", got.Code, got.Header)
	}
	r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/revocations"] == "alice" })

	r.Servers[0].Down()
	r.AwaitState(0, "DOWN")
	held := ask("POST", "held", testdaemon.CarolToken)
	r.Await("carol's request is under way", func() bool {
		return slices.ContainsFunc(r.Events(""), func(e testdaemon.Event) bool { return e.User.Username == "carol" && e.Stage == "RequestReceived" })
	})
	r.Revoke("carol")
	if got := held.Receive("POST"); got.Code != 401 {
		t.Errorf("held for a server: %d", got.Code)
	}
	r.Servers[0].Up()
	r.AwaitState(0, "READY")
	if arrived := r.Arrived("held"); len(arrived) != 0 {
		t.Errorf("arrived: %+v", arrived)
	}
	r.AwaitCut("revoked", map[string]int{"alice": 2, "carol": 1})
}

// TestSharedNothingArrivesAfterARevocation revokes while many requests are
// being made: none that was begun after Revoke has returned arrives, and what
// was under way ends. (What was on the wire by then may arrive.)
func TestSharedNothingArrivesAfterARevocation(t *testing.T) {
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	for range 8 {
		var revoked atomic.Bool
		var senders sync.WaitGroup
		for _, path := range slices.Repeat([]string{testdaemon.Pods + "/race", testdaemon.Pods + "?watch=1"}, 4) {
			senders.Go(func() {
				for !revoked.Load() {
					_ = r.Get(path, testdaemon.AliceToken) // a refusal, once it is revoked
				}
				for range 10 {
					if err := r.Get(testdaemon.Secrets+"/late", testdaemon.AliceToken); err == nil {
						t.Error("a request that was begun after the revocation was answered with 200")
					}
				}
			})
		}
		before := len(r.Servers[0].Requests("GET " + testdaemon.Pods + "*"))
		r.Servers[0].Await("GET "+testdaemon.Pods+"*", before+20)
		r.Revoke("alice")
		revoked.Store(true)
		r.Await("nothing of alice's is open", func() bool { return r.OpenOf("alice") == 0 })
		senders.Wait()
		if late := r.Servers[0].Requests("GET " + testdaemon.Secrets + "*"); len(late) != 0 {
			t.Fatalf("%d requests were begun after the revocation and arrived", len(late))
		}
		if err := r.Daemon.Unrevoke("alice"); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSharedRevocationEndsRequestsOfAClientThatDoesNotRead revokes a client that reads nothing of
// a watch and of a large answer: both end, and give their limits back.
func TestSharedRevocationEndsRequestsOfAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("GET "+testdaemon.Pods, fakeapi.Huge(64<<20))
	for _, path := range []string{testdaemon.Pods + "?watch=1", testdaemon.Pods} {
		w := r.Connect("proxy")
		if tcp, ok := w.Conn.(*net.TCPConn); ok {
			_ = tcp.SetReadBuffer(4096)
		}
		w.Send(testdaemon.Lines("GET " + path + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken)))
	}
	r.Await("both are open", func() bool { return r.OpenOf("alice") == 2 })
	r.Servers[0].Await("GET "+testdaemon.Pods, 2)
	if n := r.Revoke("alice"); n != 2 {
		t.Errorf("%d cut, want 2", n)
	}
	r.Await("nothing of alice's is open", func() bool { return r.OpenOf("alice") == 0 })
}

// TestSharedRevocationEndsAnUpload revokes a client that has not sent the body
// of its request yet.
func TestSharedRevocationEndsAnUpload(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 10" + testdaemon.Bearer(testdaemon.AliceToken)))
	r.Await("the request is known", func() bool { return len(r.RequestEvents()) > 0 })
	r.Revoke("alice")
	if got := w.Receive("POST"); got.Code != 401 {
		t.Errorf("answer %d %s, want 401", got.Code, got.Body)
	}
}

// TestSharedRevocationAppliesEvenIfItCannotBeSaved has no directory for the state
// file, which is like a full disk: the revocation counts, and the operator
// learns that a restart will lift it.
func TestSharedRevocationAppliesEvenIfItCannotBeSaved(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		if err := os.Symlink("nowhere", r.Path("state")); err != nil { // the cache would create a missing directory
			t.Fatal(err)
		}
		cfg.StateFile = r.Path("state/state.json")
	})
	r.Servers[0].Watch(testdaemon.Pods, nil)
	w := r.Watch(testdaemon.AliceToken)
	if _, err := r.Daemon.Revoke("alice", time.Time{}, "stolen"); err == nil {
		t.Error("nobody is told that the revocation does not outlive the process")
	}
	w.WantEnd()
	if got := r.Ask(t, "GET "+testdaemon.Pods+"/p HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 401 {
		t.Errorf("answer %d", got.Code)
	}
}

// TestSharedRevocationDoesNotWaitForAReload revokes while a reload hangs, as on a
// user database or a network file system.
func TestSharedRevocationDoesNotWaitForAReload(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	w := r.Watch(testdaemon.AliceToken)
	loading, hang := make(chan struct{}), make(chan struct{})
	r.Loads(func() (*config.Configuration, error) {
		close(loading)
		<-hang
		return r.Base(), nil
	})
	var both sync.WaitGroup
	both.Go(func() { _, _ = r.Daemon.Reload(t.Context()) })
	<-loading
	both.Go(func() { _, _ = r.Daemon.Revoke("alice", time.Time{}, "stolen") })
	w.WantEnd()
	close(hang)
	both.Wait()
}

// Its requests are not limited, and each is an audit event: like a stranger's, each costs it a connection.
func TestSharedARevokedClientLosesItsConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Revoke("alice")
	w := r.Dial(t)
	w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken)))
	if got := w.Receive("GET"); got.Code != 401 {
		t.Errorf("answer %d, want 401", got.Code)
	}
	w.Ended()
}

// A proxy leaves a host that does not know its user, and could find one that has missed the revocation.
func TestSharedARevokedTokenIsCalledRevokedWithoutItsClient(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Revoke("alice")
	r.Reload(func(c *config.Configuration) {
		c.Clients = slices.DeleteFunc(c.Clients, func(c config.Client) bool { return c.Name == "alice" })
	})
	for token, want := range map[string]bool{testdaemon.AliceToken: true, "unknown": false} {
		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(token)))
		if got := w.Receive("GET"); got.Code != 401 || strings.Contains(got.Body, hosts.RevokedMessage) != want {
			t.Errorf("%d %s; revoked: want %t", got.Code, got.Body, want)
		}
	}
}
