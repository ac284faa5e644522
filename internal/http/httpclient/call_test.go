package httpclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

const impatience = 20 * time.Millisecond

// late returns a server whose answers to /late wait for the func, and the call of such a
// request. With warm, it goes over a connection that was used before.
func late(t *testing.T, warm bool) (*server, *httpclient.Transport, *httpclient.Call, func()) {
	t.Helper()
	release := make(chan struct{})
	s := newServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/late" {
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		_, _ = io.WriteString(w, strings.Repeat("x", 100_000)) // several reads
	})
	tr := s.transport(t)
	if warm {
		fetch(t, tr, get("/"))
	}
	resp, call, err := tr.DoWithin(t.Context(), get("/late"), impatience)
	if call == nil {
		t.Fatalf("got %v and %v, want a call", resp, err)
	}
	return s, tr, call, func() { close(release) }
}

func TestALateAnswerStillComes(t *testing.T) {
	for name, warm := range map[string]bool{"on a new connection": false, "on a used one": true} {
		t.Run(name, func(t *testing.T) {
			_, tr, call, release := late(t, warm)
			release()
			resp, err := call.Result()
			if err != nil {
				t.Fatal(err)
			}
			if body := readAll(t, resp); len(body) != 100_000 {
				t.Errorf("%d bytes, want 100000", len(body))
			}
			fetch(t, tr, get("/"))
			if st := tr.Stats(); st.Dials != 1 || st.Idle != 1 {
				t.Errorf("one connection should have served all: %+v", st)
			}
		})
	}
}

// TestOnlyTheHeadersHaveTheShortTimeout has the body end long after the deadline for the
// head, on a connection that still has it.
func TestOnlyTheHeadersHaveTheShortTimeout(t *testing.T) {
	passed := make(chan struct{})
	s := newServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/never" {
			<-r.Context().Done()
			return
		}
		_, _ = io.WriteString(w, "begin ")
		_ = http.NewResponseController(w).Flush()
		if r.URL.Path == "/slow" {
			<-passed
		}
		_, _ = io.WriteString(w, "end")
	})
	tr := s.transport(t)
	fetch(t, tr, get("/"))
	resp, call, err := tr.DoWithin(t.Context(), get("/slow"), impatience)
	if call != nil { // a busy machine: the head was late, too
		resp, err = call.Result()
	}
	if err != nil {
		t.Fatal(err)
	}
	_, never, err := tr.DoWithin(t.Context(), get("/never"), 2*impatience)
	if err != nil {
		t.Fatal(err)
	}
	close(passed) // another request was given up after a longer time
	never.Cancel(nil)
	_, _ = never.Result()
	if body := readAll(t, resp); body != "begin end" {
		t.Errorf("got %q", body)
	}
}

func TestACallEndsWithItsContextOrWithout(t *testing.T) {
	cause := errors.New("the client left")
	release := make(chan struct{})
	defer close(release)
	s := newServer(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	tr := s.transport(t)
	for name, test := range map[string]struct {
		end  func(*httpclient.Call, context.CancelCauseFunc)
		want error
	}{
		"its context ends":          {func(_ *httpclient.Call, cancel context.CancelCauseFunc) { cancel(cause) }, cause},
		"it is cancelled":           {func(c *httpclient.Call, _ context.CancelCauseFunc) { c.Cancel(cause) }, cause},
		"it has outlived a context": {func(c *httpclient.Call, cancel context.CancelCauseFunc) { c.Untie(); cancel(nil); c.Cancel(cause) }, cause},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			call := tr.Begin(ctx, get("/"))
			test.end(call, cancel)
			if _, err := call.Result(); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}

func TestACallReportsAPanic(t *testing.T) {
	planted := plant.At(t, "late answer")
	s := newServer(t, hello)
	call := s.transport(t).Begin(t.Context(), get("/"))
	planted.Await()
	if _, err := call.Result(); err == nil {
		t.Error("no error from a call that panicked")
	}
}

// TestACallEndsWithItsContextDespiteAPanic: nobody else would end it.
func TestACallEndsWithItsContextDespiteAPanic(t *testing.T) {
	planted := plant.At(t, "cancellation of a late answer")
	s := newServer(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	ctx, cancel := context.WithCancel(t.Context())
	call := s.transport(t).Begin(ctx, get("/"))
	cancel()
	planted.Await()
	if _, err := call.Result(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's end", err)
	}
}

// TestALongHeadMayTakeItsTime has the server read a request late whose head is larger
// than what the kernel takes at once.
func TestALongHeadMayTakeItsTime(t *testing.T) {
	release := make(chan struct{})
	o := rawServer(t, func(n int, c *rawConn) {
		for i := 0; ; i++ {
			if i == 1 || n > 0 {
				<-release
			}
			if _, ok := c.request(); !ok {
				return
			}
			c.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		}
	})
	tr := newTransport(t, o)
	fetch(t, tr, get("/"))
	r := get("/")
	r.Header = http.Header{"Long": {strings.Repeat("x", 8<<20)}}
	resp, call, err := tr.DoWithin(t.Context(), r, impatience)
	close(release)
	if call != nil {
		resp, err = call.Result()
	}
	if err != nil {
		t.Fatal(err)
	}
	if body := readAll(t, resp); body != "ok" {
		t.Errorf("got %q", body)
	}
}

// TestHalfAHeadIsNotLost has the server send the rest of a response when the caller has
// other plans already.
func TestHalfAHeadIsNotLost(t *testing.T) {
	rest := make(chan struct{})
	tr := newTransport(t, rawServer(t, func(_ int, c *rawConn) {
		for first := true; ; first = false {
			if _, ok := c.request(); !ok {
				return
			}
			c.send("HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\nContent-")
			if !first {
				<-rest
			}
			c.send("Length: 2\r\n\r\nok")
		}
	}))
	fetch(t, tr, get("/"))
	resp, call, err := tr.DoWithin(t.Context(), get("/"), impatience)
	close(rest)
	if call == nil {
		t.Fatalf("got %v and %v, want a call", resp, err)
	}
	if resp, err = call.Result(); err != nil {
		t.Fatal(err)
	}
	if body := readAll(t, resp); body != "ok" {
		t.Errorf("got %q", body)
	}
}

// TestAWithdrawnCallIsNotSent withdraws a request that waits for its connection, which the
// next one gets.
func TestAWithdrawnCallIsNotSent(t *testing.T) {
	arrived := make(chan string, 2)
	s := newServer(t, func(_ http.ResponseWriter, r *http.Request) { arrived <- r.URL.Path })
	dials, dialed := 0, make(chan struct{})
	tr := s.transport(t, func(o *httpclient.Options) {
		dial := httpclient.NewDialer().DialContext
		o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials++
			<-dialed
			return dial(ctx, network, addr)
		}
	})
	call := tr.Begin(t.Context(), get("/withdrawn"))
	call.Withdraw()
	close(dialed)
	if _, err := call.Result(); !errors.Is(err, httpclient.ErrWithdrawn) {
		t.Errorf("got %v, want %v", err, httpclient.ErrWithdrawn)
	}
	fetch(t, tr, get("/next"))
	if path := <-arrived; path != "/next" || dials != 1 {
		t.Errorf("%s arrived after %d dials, want /next after one", path, dials)
	}
}
