package accesscontrol

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// refusingListener refuses everybody: ann and bob are revoked, and eve has no grant. A client's tokens are
// NAME-1 and NAME-2.
type refusingListener struct {
	Observer
	t        *testing.T
	file     string
	counts   Counts
	access   atomic.Pointer[Access]
	listener Listener
	peer     identify.Peer
}

func (*refusingListener) Denied(*http.Request, Denial) {}

func newRefusingListener(t *testing.T) *refusingListener {
	l := &refusingListener{t: t, file: filepath.Join(t.TempDir(), "audit.jsonl")}
	a := &Access{
		Clients: make(map[string]*Client), Revoked: Revocations{Until: map[string]time.Time{"ann": {}, "bob": {}}},
		Listeners: map[string]identify.Accepted{"": identify.NewAccepted([]identify.Method{identify.Bearer})},
	}
	token := func(text string) identify.Match {
		return identify.Match{TokenSHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(text)))}
	}
	var clients []identify.Client
	for _, name := range []string{"ann", "bob", "eve"} {
		clients = append(clients, identify.Client{Name: name, Match: []identify.Match{token(name + "-1"), token(name + "-2")}})
		count := l.counts.Of(name, limit.Config{RequestsPerSecond: 1, Burst: 1000})
		a.Clients[name] = &Client{Name: name, Limiter: count.Limiter, Seen: &count.Seen, Surplus: &count.Surplus}
	}
	var err error
	if a.Directory, err = identify.NewDirectory(clients, identify.Options{}); err != nil {
		t.Fatal(err)
	}
	if a.Audit, err = audit.Open(audit.Config{File: l.file}, audit.Options{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Audit.Close() })
	a.CountRefusals(&l.counts)
	l.access.Store(a)
	l.listener.Observer = l
	l.listener.Shared = &SharedOptions{
		Access: &l.access, Cluster: "test", Hosts: []string{"example.com"},
		Peer: func(*http.Request) *identify.Peer { return &l.peer },
	}
	return l
}

type refusedCall struct {
	method, host, token string
	address             int
	uid                 uint32
}

func (l *refusingListener) send(n int, c refusedCall) {
	for i := range n {
		r := httptest.NewRequest(c.method, "/api/v1/nodes/"+strconv.Itoa(i), nil)
		r.RemoteAddr = fmt.Sprintf("[2001:db8::%x]:%d", c.address, 1024+i)
		if c.host != "" {
			r.Host = c.host + strconv.Itoa(i)
		}
		if c.token != "" {
			r.Header.Set("Authorization", "Bearer "+c.token)
		}
		l.peer = identify.Peer{UID: c.uid, UIDKnown: c.uid != 0}
		if l.listener.Admit(httptest.NewRecorder(), r) != nil {
			l.t.Fatalf("%+v was admitted", c)
		}
	}
}

// annotations returns those of each event so far.
func (l *refusingListener) annotations() (all []map[string]string) {
	raw, err := os.ReadFile(l.file)
	if err != nil {
		l.t.Fatal(err)
	}
	for line := range strings.Lines(string(raw)) {
		var e struct{ Annotations map[string]string }
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			l.t.Fatal(err)
		}
		all = append(all, e.Annotations)
	}
	return all
}

func (l *refusingListener) want(events, requests int) {
	l.t.Helper()
	synctest.Wait()
	all := l.annotations()
	sum := 0
	for _, annotations := range all {
		n, _ := strconv.Atoi(annotations[annotationRequests])
		sum += max(n, 1)
	}
	if len(all) != events || sum != requests {
		l.t.Fatalf("%d events for %d requests, want %d for %d", len(all), sum, events, requests)
	}
}

func TestRefusalsInALoopShareOneEventASecond(t *testing.T) {
	for name, call := range map[string]refusedCall{
		"the client is revoked":     {token: "ann-1"},
		"the token is unknown":      {token: "replaced"},
		"there is no credential":    {},
		"each Host header is wrong": {token: "eve-1", host: "other"},
		"the method is not proxied": {token: "eve-1", method: "TRACE"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newRefusingListener(t)
				for range 3 {
					l.send(150, call)
					synctest.Sleep(time.Second)
				}
				l.want(103, 450)
				l.send(5, call)
				l.counts.Flush()
				l.want(104, 455)
				time.Sleep(refusalsResetAfter)
				l.send(2, call)
				l.want(106, 457)
			})
		})
	}
}

func TestRefusalsInALoopHideNoOthers(t *testing.T) {
	for name, c := range map[string]struct{ loop, other refusedCall }{
		"the address differs":    {refusedCall{}, refusedCall{address: 1}},
		"the local user differs": {refusedCall{uid: 1001}, refusedCall{uid: 1002}},
		"the client differs":     {refusedCall{token: "ann-1"}, refusedCall{token: "bob-1"}},
		"the credential differs": {refusedCall{token: "ann-1"}, refusedCall{token: "ann-2"}},
		"the cause differs":      {refusedCall{}, refusedCall{token: "guessed"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newRefusingListener(t)
				l.send(110, c.loop)
				l.send(2, c.other)
				l.counts.Flush()
				l.want(103, 112)
			})
		})
	}
}

func TestRefusalsWithinARateLimitKeepTheirOwnEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRefusingListener(t)
		l.send(150, refusedCall{token: "eve-1"})
		l.want(150, 150)
	})
}

func TestRefusalsOfAnEvictedSourceAreWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRefusingListener(t)
		l.send(110, refusedCall{})
		// Any source may be evicted, so give them all the pending count.
		sources := l.counts.refusals.bySource
		var pending *refusalCount
		for _, count := range sources {
			pending = count
		}
		for i := range maxRefusalSources - 1 {
			sources[refusalSource{address: strconv.Itoa(i)}] = pending
		}
		l.send(1, refusedCall{address: 1})
		l.want(102, 111)
		if len(sources) != maxRefusalSources {
			t.Errorf("%d sources, want %d", len(sources), maxRefusalSources)
		}
	})
}

func TestRefusalsNameEachRevocationInForce(t *testing.T) {
	l := newRefusingListener(t)
	a := l.access.Load()
	token := a.Directory.NameOfToken("ann-1")
	a.Revoked.Until["deleted"] = time.Time{}
	a.Revoked.Until[token] = time.Unix(1, 0)
	a.Revoked.People = a.Directory.Revoked(map[string]revocable.Record{"deleted": revocable.Record(token)})
	for i, c := range []struct{ token, want string }{{"ann-1", "ann, deleted"}, {"ann-2", "ann"}, {"eve-1", ""}} {
		l.send(1, refusedCall{token: c.token})
		if got := l.annotations()[i]["kuberelay/revocations"]; got != c.want {
			t.Errorf("%s: the revocations are %q, want %q", c.token, got, c.want)
		}
	}
}
