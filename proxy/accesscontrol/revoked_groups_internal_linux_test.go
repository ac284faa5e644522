package accesscontrol

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// withOwnClient returns a listener whose caller has the client own. The program id runs script, and creates
// the returned file.
func withOwnClient(t *testing.T, script string) (l *Listener, lookedUp string) {
	t.Helper()
	dir := t.TempDir()
	for program, text := range map[string]string{"getent": "echo ann:x:42001", "id": `: >"$0.ran"; ` + script} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	d, err := identify.NewDirectory([]identify.Client{
		{Name: "own", Match: []identify.Match{{UID: new(uint32(42001))}}},
		{Name: "contractors", Match: []identify.Match{{UnixGroup: "42000"}}},
		{Name: "staff", Match: []identify.Match{{UnixGroup: "42002"}}, People: new(identify.People)},
	}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	count := new(Counts).Of("own", limit.Config{})
	l = &Listener{Observer: ignoredDenials{}, Shared: &SharedOptions{
		Access: new(atomic.Pointer[Access]), Enrolling: twoClusters{},
		Peer: func(*http.Request) *identify.Peer { return &identify.Peer{UID: 42001, UIDKnown: true, Unix: true} },
	}}
	l.Shared.Access.Store(&Access{
		Directory: d, Listeners: map[string]identify.Accepted{"": byUID},
		Clients: map[string]*Client{"own": {Name: "own", Seen: &count.Seen, Limiter: count.Limiter}},
	})
	return l, filepath.Join(dir, "id.ran")
}

func publishRevocation(l *Listener, name string, until time.Time) {
	next := *l.Shared.Access.Load()
	next.Revoked.Until = map[string]time.Time{name: until}
	l.Shared.Access.Store(&next)
}

func TestARevokedUnixGroupRefusesAMemberWhoHasTheirOwnClient(t *testing.T) {
	for name, c := range map[string]struct {
		id, revoked       string
		until             time.Time
		refused, lookedUp bool
	}{
		"a member":               {"echo 42000", "contractors", time.Time{}, true, true},
		"no member":              {"echo 42002", "contractors", time.Time{}, false, true},
		"the lookup fails":       {"exit 1", "contractors", time.Time{}, false, true},
		"the revocation is over": {"echo 42000", "contractors", time.Unix(1, 0), false, false},
		"the group has people":   {"echo 42002", "staff", time.Time{}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			l, trace := withOwnClient(t, c.id)
			publishRevocation(l, c.revoked, c.until)
			w := httptest.NewRecorder()
			l.Admit(w, httptest.NewRequest(http.MethodGet, hosts.ClustersPath, nil))
			if refused := w.Code == http.StatusUnauthorized; refused != c.refused {
				t.Errorf("got %d %s, want refused: %t", w.Code, w.Body, c.refused)
			}
			if _, err := os.Stat(trace); (err == nil) != c.lookedUp {
				t.Errorf("the groups were looked up: %t, want %t", err == nil, c.lookedUp)
			}
		})
	}
}

func TestAUnixGroupIsRevokedWhileAMembersRequestIsAdmitted(t *testing.T) {
	l, _ := withOwnClient(t, "echo 42000")
	r := &Request{listener: l}
	r.HTTP = httptest.NewRequest(http.MethodGet, "/api", nil)
	before := l.Shared.Access.Load()
	identity, err := before.Directory.Identify(t.Context(), r.HTTP, l.Shared.Peer(r.HTTP), byUID)
	if err != nil {
		t.Fatal(err)
	}
	r.Caller = &Caller{Access: before, Identity: identity, Grant: new(Grant)}
	publishRevocation(l, "contractors", time.Time{})
	if ended := (shared{r}).Check(); ended == nil || ended.Reason != flight.CloseRevoked {
		t.Errorf("Check() = %v, want a revocation", ended)
	}
}
