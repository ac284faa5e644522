package h1server_test

import (
	"context"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

type detacher interface {
	http.ResponseWriter
	FlushError() error
	Detach() (finish func())
	AtEnd(func(last bool))
}

// untilLeft sends a head, and leaves the answer open until the client has left.
func untilLeft(ended chan<- bool) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		w := rw.(detacher)
		_, _ = io.Copy(io.Discard, r.Body)
		w.AtEnd(func(last bool) { ended <- last })
		_ = w.FlushError()
		context.AfterFunc(r.Context(), w.Detach())
	}
}

func TestAClientThatLeavesEndsItsRequest(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		ended := make(chan bool, 1)
		f := newFront(t, kind, untilLeft(ended))
		for _, text := range []string{simple, "PUT / HTTP/1.1|Host: x|Content-Length: 1||a", simple + "GET /next"} {
			c := f.dial(text)
			c.head(200)
			c.Close()
			wait(t, ended, "the end of "+text)
		}
	})
}

func TestAPanicDoesNotHideThatAClientHasLeft(t *testing.T) {
	plant.At(t, "client's leaving")
	ended := make(chan bool, 1)
	c := newFront(t, unpolled, untilLeft(ended)).dial(simple)
	c.head(200)
	c.Close()
	wait(t, ended, "the end of the request")
}

func TestARequestThatIsReadAheadIsWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := frontInMemory(t, func(w http.ResponseWriter, r *http.Request) {
			<-time.After(time.Second)
			_, _ = io.WriteString(w, r.Method)
		}).dial(simple)
		c.send("P")
		c.expect(200, "GET")
		c.send("UT / HTTP/1.1|Host: x||")
		c.expect(200, "PUT")
	})
}

func TestADetachedAnswerGoesOn(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		f := newFront(t, kind, func(rw http.ResponseWriter, r *http.Request) {
			w := rw.(detacher)
			_, _ = io.WriteString(w, "begun ")
			_ = w.FlushError()
			finish := w.Detach()
			rest := func() {
				_, _ = io.WriteString(w, r.Method)
				w.Header().Set(http.TrailerPrefix+"Last", "words")
				finish()
			}
			if r.Method == http.MethodPut {
				rest() // before the handler returns
			} else {
				go rest()
			}
		})
		c := f.dial(strings.Repeat(simple+"PUT / HTTP/1.1|Host: x||", 50))
		for range 50 {
			if got := c.expect(200, "begun GET").Trailer.Get("Last"); got != "words" {
				t.Errorf("trailer %q", got)
			}
			c.expect(200, "begun PUT")
		}
	})
}

func TestADetachedAnswerHasNoGoroutine(t *testing.T) {
	const n = 200
	f, before := newFront(t, plain, untilLeft(make(chan bool, n))), runtime.NumGoroutine()
	for range n {
		f.dial(simple).head(200)
	}
	if more := runtime.NumGoroutine() - before; more > n/2 && runtime.GOOS == "linux" {
		t.Errorf("%d goroutines for %d answers", more, n)
	}
}

func TestAHijackedConnectionIsTheHandlers(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		f := newFront(t, kind, func(w http.ResponseWriter, _ *http.Request) {
			control := http.NewResponseController(w)
			conn, buffered, err := control.Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			_, _, again := control.Hijack()
			if _, err := w.Write([]byte("x")); err != http.ErrHijacked || again != http.ErrHijacked {
				t.Errorf("Write: %v, Hijack: %v", err, again)
			}
			_, _ = io.Copy(conn, buffered)
		})
		c := f.dial(simple + "early\n\n")
		_, _ = c.in.Peek(1)
		if err := f.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		c.send("late")
		_ = c.Conn.(halfCloser).CloseWrite()
		if got := c.rest(); got != "early\n\nlate" {
			t.Errorf("echoed %q", got)
		}
	})
}

func TestAnAbortedAnswerDoesNotLookWhole(t *testing.T) {
	resp := newFront(t, plain, func(w http.ResponseWriter, _ *http.Request) {
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}).dial(simple).head(200)
	if _, err := io.ReadAll(resp.Body); err != io.ErrUnexpectedEOF {
		t.Errorf("the body ends with %v", err)
	}
}

func TestAWriteThatFailsEndsTheRequest(t *testing.T) {
	ended := make(chan error, 1)
	c := newFront(t, plain, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
		if _, err := w.Write(make([]byte, 1<<20)); err == nil {
			t.Error("written after the deadline")
		}
		ended <- r.Context().Err()
	}).dial(simple)
	if err, rest := wait(t, ended, "the handler"), c.rest(); err == nil || rest != "" {
		t.Errorf("context: %v, answer %.80q", err, rest)
	}
}
