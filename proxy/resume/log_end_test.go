package resume_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// node serves a container's log and its pod as an API server with a real kubelet does.
type node struct {
	t *testing.T
	// stamp returns what the node adds to a line if it is asked for time stamps.
	stamp func(kubelets string) string

	mu      sync.Mutex
	lives   []*life       // guarded by mu
	down    bool          // guarded by mu; the kubelet
	killed  int           // guarded by mu; how often the kubelet was killed
	pod     int           // guarded by mu; the status code for the pod
	status  string        // guarded by mu; the pod's field for the container
	stale   bool          // guarded by mu; the pod's status says "running" for a container that has ended
	losses  int           // guarded by mu; how many more responses lose the kubelet after their last line
	changed chan struct{} // guarded by mu
	refused chan struct{} // gets a value when a request has found the kubelet down
}

// life is one run of a container.
type life struct {
	started time.Time
	lines   []string // with their time stamps
	ended   bool
}

func newNode(t *testing.T) (*node, *testdaemon.Streams) {
	s := testdaemon.NewStreams(t, 1)
	n := &node{
		t: t, lives: []*life{{started: time.Now().Add(-time.Hour)}}, pod: http.StatusOK,
		stamp: func(kubelets string) string { return kubelets }, status: "containerStatuses",
		changed: make(chan struct{}), refused: make(chan struct{}, 1),
	}
	s.Servers[0].Handle("GET "+podLog, http.HandlerFunc(n.serveLog))
	s.Servers[0].Handle("GET "+strings.TrimSuffix(podLog, "/log"), http.HandlerFunc(n.servePod))
	return n, s
}

func (n *node) change(do func(current *life)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do(n.lives[len(n.lives)-1])
	close(n.changed)
	n.changed = make(chan struct{})
}

func (l *life) write(lines ...string) {
	for _, line := range lines {
		stamp := l.started.Add(time.Duration(len(l.lines)) * 2 * time.Second).UTC().Format("2006-01-02T15:04:05.000000000Z")
		l.lines = append(l.lines, stamp+" "+line+"\n")
	}
}

// restart has to be called within change.
func (n *node) restart() {
	n.lives[len(n.lives)-1].ended = true
	next := &life{started: time.Now().Add(time.Hour)}
	next.write("next", "life")
	n.lives = append(n.lives, next)
}

// withoutKubelet makes a change while the kubelet is down.
func (n *node) withoutKubelet(do func(current *life)) {
	n.change(func(*life) { n.down, n.killed = true, n.killed+1 })
	select {
	case <-n.refused:
	case <-time.After(time.Minute):
		n.t.Fatal("the log was not requested again within a minute")
	}
	n.change(func(current *life) { do(current); n.down = false })
}

func (n *node) servePod(w http.ResponseWriter, _ *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w.WriteHeader(n.pod)
	current, last := n.lives[len(n.lives)-1], n.lives[max(0, len(n.lives)-2)]
	state := "running"
	if current.ended && !n.stale {
		state = "terminated"
	}
	fmt.Fprintf(w, `{"status":{%q:[{"name":"c","restartCount":%d,"state":{%q:{"startedAt":%q}},"lastState":{"terminated":{"startedAt":%q}}}]}}`,
		n.status, len(n.lives)-1, state, current.started.Format(time.RFC3339), last.started.Format(time.RFC3339))
}

func (n *node) serveLog(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	n.mu.Lock()
	defer n.mu.Unlock()
	index, killed := len(n.lives)-1, n.killed
	if query.Has("previous") {
		index--
	}
	switch {
	case n.down:
		w.WriteHeader(http.StatusInternalServerError)
		select {
		case n.refused <- struct{}{}:
		default:
		}
		return
	case n.pod == http.StatusNotFound, n.pod == http.StatusNoContent:
		w.WriteHeader(n.pod)
		return
	case index < 0:
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	l, sent := n.lives[index], 0
	if tail, err := strconv.Atoi(query.Get("tailLines")); err == nil {
		sent = max(0, len(l.lines)-tail)
	}
	for n.killed == killed && r.Context().Err() == nil { // the response ends in order if the kubelet dies
		var lines strings.Builder
		for _, line := range l.lines[sent:] {
			stamp, text, _ := strings.Cut(line, " ")
			if query.Has("timestamps") {
				lines.WriteString(n.stamp(stamp + " "))
			}
			lines.WriteString(text)
		}
		sent = len(l.lines)
		last := l.ended || !query.Has("follow")
		if !last && n.losses > 0 {
			n.losses--
			last = true
		}
		changed := n.changed
		n.mu.Unlock() // kuberelay may make another request before it reads this response
		io.WriteString(w, lines.String())
		http.NewResponseController(w).Flush()
		if !last {
			select {
			case <-changed:
			case <-r.Context().Done():
			}
		}
		n.mu.Lock()
		if last {
			return
		}
	}
}

func TestALogEndsInOrderOnlyWithItsContainer(t *testing.T) {
	t.Parallel()
	finish := func(l *life) { l.write("last"); l.ended = true }
	restartUnseen := func(n *node) { n.withoutKubelet(func(l *life) { l.write("last"); n.restart() }) }
	for _, tc := range []struct {
		name, query, before string
		then                func(n *node)
		want                string // "error" stands for an unclean end
	}{
		{"the container ends", "", "a b", func(n *node) { n.change(finish) }, "last\n"},
		{"it ends without a line", "", "", func(n *node) { n.change(func(l *life) { l.ended = true }) }, ""},
		{"it restarts", "", "a b", func(n *node) { n.change(func(l *life) { l.write("last"); n.restart() }) }, "last\n"},
		{"it restarts without a line", "&tailLines=0", "", func(n *node) { n.change(func(*life) { n.restart() }) }, ""},
		{"its pod is deleted", "", "a b", func(n *node) { n.change(func(l *life) { finish(l); n.pod = http.StatusNotFound }) }, "last\n"},
		{"a pod without a node replaces it", "", "a b", func(n *node) { n.change(func(l *life) { finish(l); n.pod = http.StatusNoContent }) }, "last\n"},
		{"the limit is reached", "&limitBytes=6", "a b", func(n *node) { n.change(func(l *life) { l.write("last") }) }, "la"},
		{"the kubelet restarts", "", "a b", func(n *node) { n.withoutKubelet(func(l *life) { l.write("c") }); n.change(finish) }, "c\nlast\n"},
		{"before the client's first line", "&tailLines=0", "a b", func(n *node) { n.withoutKubelet(finish) }, "last\n"},
		{"before the container's first line", "&tailLines=0", "", func(n *node) { n.withoutKubelet(finish) }, "last\n"},
		{"both restart", "", "a b", restartUnseen, "last\n"},
		{"both restart before the first line", "&tailLines=0", "", restartUnseen, "last\n"},
		{"and the pod may not be read", "&tailLines=0", "", func(n *node) { n.change(func(*life) { n.pod = http.StatusForbidden }); restartUnseen(n) }, "error"},
		{"the container restarts twice unseen", "", "a b", func(n *node) { n.withoutKubelet(func(*life) { n.restart(); n.restart() }) }, "error"},
	} {
		testnet.Run(t, tc.name, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write(strings.Fields(tc.before)...) })
			log := s.Open(podLog + "?follow=true" + tc.query)
			if tc.before != "" && tc.query != "&tailLines=0" {
				s.Read(log, "a\nb\n")
			}
			tc.then(n)
			got, err := io.ReadAll(log)
			if err != nil {
				got = append(got, "error"...)
			}
			if string(got) != tc.want {
				t.Errorf("the client got %q, %v, want %q; resumes: %q", got, err, tc.want, s.Resumed())
			}
		})
	}
}

func TestALogEndsAlthoughItsLastLinesAreTooLongToCompare(t *testing.T) {
	defer h2client.MemoryBound.Store(h2client.MemoryBound.Swap(32 << 20)) // so that the line never fits into a window
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		long := strings.Repeat("x", 1<<20)
		n.change(func(l *life) { l.write("a", long); l.ended = true })
		got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
		if err != nil || string(got) != "a\n"+long+"\n" {
			t.Errorf("the client got %d bytes, %v", len(got), err)
		}
	})
}

// The check of the log's end has to avoid the client's own server too.
func TestALogEndsAlthoughOneServerCannotReachTheKubelet(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, _ := newNode(t)
		n.change(func(l *life) { l.write("a") })
		s := testdaemon.NewStreams(t, 2)
		var first atomic.Pointer[fakeapi.Server]
		for _, server := range s.Servers {
			server.Handle("GET "+podLog, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if first.CompareAndSwap(nil, server); first.Load() == server {
					fakeapi.Kubelet500().ServeHTTP(w, r)
				} else {
					n.serveLog(w, r)
				}
			}))
		}
		log := s.Open(podLog + "?follow=true")
		s.Read(log, "a\n")
		n.change(func(l *life) { l.write("last"); l.ended = true })
		if got, err := io.ReadAll(log); err != nil || string(got) != "last\n" || len(s.Resumed()) > 0 {
			t.Errorf("the client got %q, %v; resumes: %q", got, err, s.Resumed())
		}
	})
}

func TestALogContinuesAlthoughItsChecksLoseTheKubeletToo(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		status, query string
		losses        int
	}{
		{"containerStatuses", "", 2},
		{"containerStatuses", "&timestamps=true&tailLines=0", 2},
		{"initContainerStatuses", "&container=c", 3},
		{"ephemeralContainerStatuses", "&container=c", 8},
	} {
		testnet.Run(t, fmt.Sprint(tc), func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a"); n.status = tc.status })
			log := s.Open(podLog + "?follow=true" + tc.query)
			n.change(func(*life) { n.losses = tc.losses })
			time.Sleep(10 * time.Second)
			n.change(func(l *life) {
				if n.losses > 0 {
					t.Errorf("%d of %d losses have not happened", n.losses, tc.losses)
				}
				l.write("last")
				l.ended = true
			})
			if got, err := io.ReadAll(log); err != nil || !strings.HasSuffix(string(got), "last\n") {
				t.Errorf("the client got %q, %v", got, err)
			}
		})
	}
}

func TestAFinishedLogWaitsForThePodsStatusOnlyBriefly(t *testing.T) {
	t.Parallel()
	const never = time.Hour
	for _, tc := range []struct {
		name        string
		pod         int
		lag         time.Duration // of the pod's status
		least, most time.Duration
	}{
		{"the status is current", http.StatusOK, 0, 0, 10 * time.Millisecond},
		{"the status lags", http.StatusOK, 500 * time.Millisecond, 500 * time.Millisecond, 570 * time.Millisecond},
		{"the status is stale", http.StatusOK, never, 5 * time.Second, 5100 * time.Millisecond},
		{"the API server fails", http.StatusInternalServerError, never, 5 * time.Second, 5100 * time.Millisecond},
		{"the client may not get the pod", http.StatusForbidden, never, 0, 10 * time.Millisecond},
	} {
		testnet.Run(t, tc.name, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a"); l.ended, n.stale, n.pod = true, tc.lag > 0, tc.pod })
			defer time.AfterFunc(tc.lag, func() { n.change(func(*life) { n.stale = false }) }).Stop()
			began := time.Now()
			got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
			if took := time.Since(began); err != nil || string(got) != "a\n" || took < tc.least || took > tc.most {
				t.Errorf("the client got %q, %v after %v", got, err, took)
			}
			if asked := len(s.Servers[0].Requests("GET /api/v1/namespaces/default/pods/p*")); asked > 21 {
				t.Errorf("%d requests", asked)
			}
		})
	}
}

func TestALogEndsIfItsPodChangesDuringTheWaitForTheStatus(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(n *node){
		"the container restarts": (*node).restart,
		"the pod is deleted":     func(n *node) { n.pod = http.StatusNotFound },
		"the pod is replaced":    func(n *node) { n.pod = http.StatusNoContent },
	} {
		testnet.Run(t, name, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a"); l.ended, n.stale = true, true })
			defer time.AfterFunc(time.Second, func() { n.change(func(*life) { change(n) }) }).Stop()
			began := time.Now()
			got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
			if took := time.Since(began); err != nil || string(got) != "a\n" || took < time.Second || took > 3*time.Second {
				t.Errorf("the client got %q, %v after %v", got, err, took)
			}
		})
	}
}

// If both waited for a stale status, the first kuberelay would take each of its checks for a running container.
func TestOnlyTheFirstOfTwoKuberelaysWaitsForTheStatus(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, _ := newNode(t)
		n.change(func(l *life) { l.write("a"); l.ended, n.stale = true, true })
		host := testdaemon.Start(t, testdaemon.Servers(t, 1))
		host.Handle("GET "+podLog, http.HandlerFunc(n.serveLog))
		host.Handle("GET "+strings.TrimSuffix(podLog, "/log"), http.HandlerFunc(n.servePod))
		got := host.Do(http.MethodGet, podLog+"?follow=true&timestamps=true", "", hosts.ViaHeader, "another")
		if reads := len(host.Servers[0].Requests(strings.TrimSuffix(podLog, "/log"))); got.Code != http.StatusOK || reads > 0 {
			t.Errorf("%+v after %d reads of the pod", got, reads)
		}
	})
}
