package share

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// origin is the version before the first event.
const origin = 100

// server is an API server. Its history is the truth.
type server struct {
	mu       sync.Mutex
	history  []string // the frames of the versions after origin
	oldest   int      // a watch cannot begin before it
	code     int
	latency  time.Duration
	plain    bool // its bodies have only Read and Close
	requests []*httpclient.Request
	open     map[*answer]bool
}

func frameOf(kind string, version, padding int) string {
	return fmt.Sprintf(`{"type":%q,"object":{"metadata":{"resourceVersion":"%d"},"data":"%s"}}`+"\n", kind, version, strings.Repeat("x", padding))
}

// change runs f under the lock, and wakes the readers for which there is something then.
func (s *server) change(f func()) {
	var due []func()
	s.mu.Lock()
	f()
	for a := range s.open {
		if a.notify != nil && a.ready() {
			due, a.notify = append(due, a.notify), nil
		}
		if a.err != nil {
			delete(s.open, a)
		}
	}
	s.mu.Unlock()
	for _, f := range due {
		f()
	}
}

func (s *server) each(f func(*answer)) {
	s.change(func() {
		for a := range s.open {
			f(a)
		}
	})
}

func (s *server) version() int { return origin + len(s.history) }

// happen adds an event to the history.
func (s *server) happen(padding int) {
	s.change(func() {
		frame := frameOf("MODIFIED", s.version()+1, padding)
		s.history = append(s.history, frame)
		for a := range s.open {
			if s.version() > a.after {
				a.unread = append(a.unread, frame)
			}
		}
	})
}

// send sends a frame that is not part of the history.
func (s *server) send(kind string) {
	s.each(func(a *answer) {
		if s.version() >= a.after {
			a.unread = append(a.unread, frameOf(kind, s.version(), 0))
		}
	})
}

// crash breaks all watches, inside an event if there is one.
func (s *server) crash() {
	s.each(func(a *answer) {
		if len(a.unread) > 0 {
			a.unread = []string{a.unread[0][:len(a.unread[0])/2]}
		}
		a.err = io.ErrUnexpectedEOF
	})
}

func (s *server) Watch(ctx context.Context, r *httpclient.Request) (*http.Response, error) {
	var latency time.Duration
	s.change(func() { s.requests, latency = append(s.requests, r), s.latency })
	if latency > 0 {
		select {
		case <-time.After(latency):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	_, raw, _ := strings.Cut(r.Target, "?")
	query, _ := url.ParseQuery(raw)
	a := &answer{s: s}
	a.after, _ = strconv.Atoi(query.Get("resourceVersion"))
	resp := &http.Response{Header: http.Header{"Content-Type": {"application/json"}, auditID: r.Header[auditID]}, Body: a}
	s.change(func() {
		resp.StatusCode, s.open[a] = s.code, true
		switch {
		case a.after == 0: // the history stands for the initial state
			a.unread = []string{strings.Join(s.history, ""), frameOf("BOOKMARK", s.version(), 0)}
		case a.after < s.oldest:
			a.unread, a.err = []string{frameOf("ERROR", 0, 0)}, io.EOF
		case a.after < s.version():
			a.unread = append(a.unread, s.history[a.after-origin:]...)
		}
		if s.plain {
			resp.Body = struct{ io.ReadCloser }{a}
		}
	})
	context.AfterFunc(ctx, func() { a.end(ctx.Err()) })
	if seconds, err := strconv.Atoi(query.Get("timeoutSeconds")); err == nil {
		time.AfterFunc(time.Duration(seconds)*time.Second, func() { a.end(io.EOF) })
	}
	return resp, nil
}

// answer is the body of a watch. The server's lock guards it.
type answer struct {
	s      *server
	after  int
	unread []string
	err    error
	notify func()
}

func (a *answer) ready() bool { return len(a.unread) > 0 || a.err != nil }

func (a *answer) end(err error) { a.s.change(func() { a.err = err }) }

func (a *answer) Close() error {
	a.end(http.ErrBodyReadAfterClose)
	return nil
}

func (a *answer) Ready() bool {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	return a.ready()
}

func (a *answer) OnReady(f func()) { a.s.change(func() { a.notify, a.s.open[a] = f, true }) }

func (a *answer) Read(p []byte) (int, error) {
	await(a)
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	if len(a.unread) == 0 {
		return 0, a.err
	}
	n := copy(p, a.unread[0])
	if a.unread[0] = a.unread[0][n:]; a.unread[0] == "" {
		a.unread = a.unread[1:]
	}
	return n, nil
}

// await panics if it is notified twice.
func await(n notifier) {
	ready := make(chan struct{})
	n.OnReady(func() { close(ready) })
	<-ready
}
