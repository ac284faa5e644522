package admin

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// confidential has the word "private" wherever only operators may read.
var confidential = Status{
	Shells:          []ShellStatus{{ID: "private", Client: "ann", Namespace: "private", Pod: "private"}},
	Grants:          []GrantStatus{{Client: "ann", Reason: "private"}},
	SuspendedGrants: []GrantStatus{{Client: "bob", Reason: "private"}},
	Events:          []Event{{Kind: EventRevoke, Text: "revoked: private", WithoutReason: "revoked"}, {Text: "started"}},
}

// serveTo starts a server whose callers are peer, or those that the kernel reports if peer is nil. get uses one
// connection.
func serveTo(t *testing.T, s Status, peer *peercred.Peer) (get func(path string) string, lookups *atomic.Int32) {
	server := newServer(t, func(o *Options) {
		o.Status = func() Status { return s }
		o.InControlGroup = func(_ context.Context, uid uint32) bool { return uid == 54001 }
	})
	lookups = new(atomic.Int32)
	ofKernel := server.peerOf
	server.peerOf = func(c net.Conn) peercred.Peer {
		lookups.Add(1)
		if peer == nil {
			return ofKernel(c)
		}
		return *peer
	}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	t.Cleanup(func() {
		client.CloseIdleConnections()
		<-server.Done()
	})
	return func(path string) string {
		r, err := client.Get("http://" + server.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		return bodyOf(t, r)
	}, lookups
}

func TestOnlyOperatorsSeeReasonsAndExecSessions(t *testing.T) {
	for name, c := range map[string]struct {
		peer     *peercred.Peer
		operator bool
	}{
		"this process, as the kernel reports it": {nil, true},
		"root":                                   {&peercred.Peer{Known: true}, true},
		"the daemon's user":                      {&peercred.Peer{Known: true, UID: uint32(os.Geteuid())}, true},
		"a member of the control socket's group": {&peercred.Peer{Known: true, UID: 54001}, true},
		"another user":                           {&peercred.Peer{Known: true, UID: 54009}, false},
		"an unknown caller is not root":          {&peercred.Peer{Loopback: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			get, lookups := serveTo(t, confidential, c.peer)
			get("/api/v1/status")
			body := get("/api/v1/status")
			var s Status
			if err := json.Unmarshal([]byte(body), &s); err != nil {
				t.Fatal(err)
			}
			want := 0
			if c.operator {
				want = 6
			}
			if got := strings.Count(body, "private"); got != want || s.Redacted == c.operator {
				t.Errorf("%d private values, want %d:\n%s", got, want, body)
			}
			if s.ShellsTotal != 1 || len(s.Grants) != 1 || len(s.Events) != 2 || !strings.HasPrefix(s.Events[0].Text, "revoked") {
				t.Errorf("more is hidden than reasons and exec sessions:\n%s", body)
			}
			if n := lookups.Load(); n != 1 {
				t.Errorf("the caller of one connection was looked up %d times", n)
			}
		})
	}
}

func TestNobodyIsLookedUpIfNothingIsToHide(t *testing.T) {
	get, lookups := serveTo(t, Status{Events: []Event{{Text: "started"}}}, &peercred.Peer{})
	for _, path := range []string{"/api/v1/status", "/metrics", "/readyz", "/"} {
		if body := get(path); strings.Contains(body, "redacted") || lookups.Load() > 0 {
			t.Errorf("%s: %d lookups, and the body %s", path, lookups.Load(), body)
		}
	}
}
