package fakeapi

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// History is what happened to the pods of a cluster. All API servers that it is
// served by have the same resource versions, as real ones have from their etcd.
type History struct {
	t        testing.TB
	mu       sync.Mutex
	events   []PodEvent    // guarded by mu; by version
	version  int           // guarded by mu
	oldest   int           // guarded by mu; a watch cannot begin before it
	replicas []*Replica    // guarded by mu
	changed  chan struct{} // guarded by mu; closed when a watch may have something to do
	moved    chan struct{} // guarded by mu; closed when a watch begins or ends
	lack     bool          // guarded by mu; see Lack
	born     time.Time     // of all pods
}

// PodEvent is one event of a watch on pods.
type PodEvent struct {
	Type    string // ADDED, MODIFIED, DELETED, BOOKMARK, ERROR
	Name    string
	Version int
}

// Replica is one API server's view of a history.
type Replica struct {
	h        *History
	known    int  // guarded by h.mu; the version up to which it has events; -1: all
	end      int  // guarded by h.mu; how often its watches were ended
	watchers int  // guarded by h.mu
	begun    int  // guarded by h.mu
	lacks    bool // guarded by h.mu; the resource
}

// NewHistory returns a history in which nothing happened, at version 100.
func NewHistory(t testing.TB) *History {
	return &History{t: t, version: 100, born: time.Now().UTC(), changed: make(chan struct{}), moved: make(chan struct{})}
}

// Serve makes "GET path" of a server a list of pods, and with ?watch a watch.
func (h *History) Serve(s *Server, path string) *Replica {
	p := &Replica{h: h, known: -1}
	h.update(func() { h.replicas = append(h.replicas, p) })
	s.Handle("GET "+path, fault(func(_ *exchange, w http.ResponseWriter, r *http.Request) { p.serve(w, r) }))
	return p
}

func (h *History) update(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
	close(h.changed)
	h.changed = make(chan struct{})
}

// Happen adds an event and returns it with its version.
func (h *History) Happen(kind, name string) (e PodEvent) {
	h.update(func() {
		h.version++
		e = PodEvent{kind, name, h.version}
		h.events = append(h.events, e)
	})
	return e
}

// Compact forgets what happened so far: older watches cannot go on.
func (h *History) Compact() { h.update(func() { h.oldest = h.version }) }

// Lag keeps new events from the server, until it is called with false.
func (p *Replica) Lag(lag bool) {
	p.h.update(func() {
		p.known = -1
		if lag {
			p.known = p.h.version
		}
	})
}

// Lack makes one server answer 404 from now on, as one of another version does that
// does not serve the resource: the first that is asked for a watch.
func (h *History) Lack() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lack = true
}

// lacking reports whether the server does not serve the resource.
func (p *Replica) lacking() bool {
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.lacks = p.lacks || p.h.lack
	p.h.lack = false
	return p.lacks
}

// End ends all watches at the server cleanly, as one does that shuts down.
func (p *Replica) End() { p.h.update(func() { p.end++ }) }

// Watchers returns how many watches the server has, and how many it ever had.
func (p *Replica) Watchers() (open, ever int) {
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	return p.watchers, p.begun
}

// move notes that a watch begins or ends, and returns how often the server has
// ended its watches.
func (p *Replica) move(n int) (ended int) {
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.watchers, p.begun = p.watchers+n, p.begun+max(n, 0)
	close(p.h.moved)
	p.h.moved = make(chan struct{})
	return p.end
}

// Await waits until the server has n watches. The test fails if that takes more
// than 10 s.
func (p *Replica) Await(n int) {
	p.h.t.Helper()
	p.h.await(fmt.Sprintf("%d watches", n), func() bool { return p.watchers == n })
}

// Serving waits until a server has a watch, and returns its place in the order of
// Serve.
func (h *History) Serving() (i int) {
	h.t.Helper()
	h.await("a watch", func() bool {
		i = slices.IndexFunc(h.replicas, func(p *Replica) bool { return p.watchers > 0 })
		return i >= 0
	})
	return i
}

// await waits until ready, which is called with h locked, returns true.
func (h *History) await(what string, ready func() bool) {
	h.t.Helper()
	deadline := time.NewTimer(awaitTimeout)
	defer deadline.Stop()
	for {
		h.mu.Lock()
		done, moved := ready(), h.moved
		h.mu.Unlock()
		if done {
			return
		}
		select {
		case <-moved:
		case <-deadline.C:
			h.t.Fatalf("fakeapi: no %s after %v", what, awaitTimeout)
		}
	}
}

func (p *Replica) serve(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	w.Header().Set("Content-Type", "application/json")
	if v := query.Get("watch"); v == "" || v == "false" || v == "0" {
		_ = json.NewEncoder(w).Encode(p.h.list())
		return
	}
	if p.lacking() {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	if query.Has("resourceVersionMatch") != query.Has("sendInitialEvents") {
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	}
	var timeout <-chan time.Time
	if seconds, err := strconv.Atoi(query.Get("timeoutSeconds")); err == nil {
		timer := time.NewTimer(time.Duration(seconds) * time.Second)
		defer timer.Stop()
		timeout = timer.C
	}
	p.watch(w, r, query, timeout)
}

// list is a PodList of the latest state.
func (h *History) list() object {
	h.mu.Lock()
	defer h.mu.Unlock()
	items := []object{}
	for _, pod := range h.state(h.version) {
		items = append(items, object{"metadata": object{"name": pod.Name, "namespace": "default", "resourceVersion": strconv.Itoa(pod.Version)}})
	}
	return object{"kind": "PodList", "apiVersion": "v1", "metadata": object{"resourceVersion": strconv.Itoa(h.version)}, "items": items}
}

// watch sends what is newer than the client's version, from the initial state on
// if it has none.
func (p *Replica) watch(w http.ResponseWriter, r *http.Request, query url.Values, timeout <-chan time.Time) {
	h := p.h
	ended := p.move(1)
	defer p.move(-1)
	compressed := query.Get("sendInitialEvents") == "true" && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") // as from Kubernetes 1.37
	if compressed {
		w.Header().Set("Content-Encoding", "gzip")
	}
	w.WriteHeader(http.StatusOK)
	flush(w)

	from, err := strconv.Atoi(query.Get("resourceVersion"))
	initial := err != nil || from == 0 || query.Get("sendInitialEvents") == "true"
	for first := true; ; first = false {
		h.mu.Lock()
		changed, over := h.changed, p.end != ended
		known := h.version
		if p.known >= 0 {
			known = p.known
		}
		var events []PodEvent
		switch {
		case first && initial:
			events, from = h.state(known), known
			if query.Get("allowWatchBookmarks") == "true" {
				events = append(events, PodEvent{Type: "BOOKMARK", Version: known})
			}
		case first && from < h.oldest:
			events, over = []PodEvent{{Type: "ERROR"}}, true
		default:
			for _, e := range h.events {
				if e.Version > from && e.Version <= known {
					events, from = append(events, e), e.Version
				}
			}
		}
		h.mu.Unlock()
		var frames []byte // in one write: a client that has an initial state also has its bookmark
		for _, e := range events {
			frames = append(frames, h.frame(e, first)...)
		}
		if compressed && len(frames) > 0 {
			frames = Gzip(frames)
		}
		if _, err := w.Write(frames); err != nil {
			return
		}
		flush(w)
		if over {
			return
		}
		if first {
			continue // for what came since
		}
		select {
		case <-changed:
		case <-timeout:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// Gzip returns one gzip member, which is what an API server sends for each flush of a compressed watch.
func Gzip(p []byte) []byte {
	var member bytes.Buffer
	w := gzip.NewWriter(&member)
	_, _ = w.Write(p) // a buffer does not fail
	_ = w.Close()
	return member.Bytes()
}

// state returns the pods at a version, the youngest first; h is locked.
func (h *History) state(version int) (pods []PodEvent) {
	for _, e := range h.events {
		if e.Version > version {
			break
		}
		pods = slices.DeleteFunc(pods, func(pod PodEvent) bool { return pod.Name == e.Name })
		if e.Type != "DELETED" {
			pods = slices.Insert(pods, 0, PodEvent{"ADDED", e.Name, e.Version})
		}
	}
	return pods
}

// frame is the event as an API server writes it.
func (h *History) frame(e PodEvent, initial bool) []byte {
	var object any = map[string]any{"kind": "Status", "apiVersion": "v1", "metadata": map[string]any{}, "status": "Failure", "reason": "Expired", "code": http.StatusGone}
	if e.Type != "ERROR" {
		metadata := map[string]any{"resourceVersion": strconv.Itoa(e.Version), "creationTimestamp": h.born.Format(time.RFC3339)}
		if e.Name != "" {
			metadata["name"] = e.Name
		} else if initial {
			metadata["annotations"] = map[string]string{"k8s.io/initial-events-end": "true"}
		}
		object = map[string]any{"kind": "Pod", "apiVersion": "v1", "metadata": metadata}
	}
	frame, err := json.Marshal(struct {
		Type   string `json:"type"`
		Object any    `json:"object"`
	}{e.Type, object})
	if err != nil {
		h.t.Errorf("fakeapi: watch event: %v", err)
	}
	return append(frame, '\n')
}

// ReadPodEvent reads the next event of a watch.
func ReadPodEvent(d *json.Decoder) (PodEvent, error) {
	var frame struct {
		Type   string
		Object struct {
			Metadata struct{ Name, ResourceVersion string }
		}
	}
	err := d.Decode(&frame)
	version, _ := strconv.Atoi(frame.Object.Metadata.ResourceVersion) // an error has none
	return PodEvent{frame.Type, frame.Object.Metadata.Name, version}, err
}
