package httpclient_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

const idHeader = "Audit-Id"

func identified(id string) *httpclient.Request {
	r := get("/" + id)
	r.Header, r.Echo = http.Header{idHeader: {id}}, idHeader
	return r
}

func answerFor(r *http.Request) string {
	id := r.Header.Get(idHeader)
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nAudit-Id: %s\r\nContent-Length: %d\r\n\r\n%s", id, len(id), id)
}

// TestNoRequestGetsTheAnswerToAnother uses a server that sends some answers
// twice, the second time when the next request is already in flight. Each of
// many requests gets its own answer or none.
func TestNoRequestGetsTheAnswerToAnother(t *testing.T) {
	var doubled atomic.Int32
	tr := newTransport(t, rawServer(t, func(_ int, c *rawConn) {
		unasked := ""
		for n := 1; ; n++ {
			r, ok := c.request()
			if !ok {
				return
			}
			if unasked != "" {
				doubled.Add(1)
			}
			c.send(unasked + answerFor(r))
			unasked = ""
			if n%7 == 0 {
				unasked = answerFor(r)
			}
		}
	}))
	var lost atomic.Int32
	var clients sync.WaitGroup
	for client := range 8 {
		clients.Go(func() {
			for n := range 200 {
				id := fmt.Sprintf("%d-%d", client, n)
				resp, err := tr.Do(context.Background(), identified(id))
				if errors.Is(err, httpclient.ErrMismatched) {
					lost.Add(1)
					continue
				}
				if err != nil {
					t.Error(err)
					return
				}
				if body, err := io.ReadAll(resp.Body); err != nil || string(body) != id {
					t.Errorf("request %s got the answer of %q, %v", id, body, err)
				}
			}
		})
	}
	clients.Wait()
	if doubled.Load() == 0 || lost.Load() != doubled.Load() {
		t.Errorf("%d answers came twice, %d requests were lost", doubled.Load(), lost.Load())
	}
}

// TestAWriteIsNotSentOnAClosedConnection: a read that follows an answer at once is, and
// can be sent again.
func TestAWriteIsNotSentOnAClosedConnection(t *testing.T) {
	closed := make(chan struct{})
	tr := newTransport(t, rawServer(t, func(n int, c *rawConn) {
		for r, ok := c.request(); ok; r, ok = c.request() {
			c.send(answerFor(r))
			if n == 0 {
				_ = c.Close()
				close(closed)
			}
		}
	}))
	fetch(t, tr, identified("read"))
	wait(t, closed, "the server's close")
	r := identified("write")
	r.Method = http.MethodPost
	if _, body := fetch(t, tr, r); body != "write" {
		t.Errorf("body %q", body)
	}
}

// A server that closes its side and goes on reading takes a request, and never answers it.
// That it has closed is known before the request is sent.
func TestARequestIsNotSentAfterTheServersEnd(t *testing.T) {
	ended := make(chan struct{})
	tr := newTransport(t, rawServer(t, func(n int, c *rawConn) {
		for r, ok := c.request(); ok; r, ok = c.request() {
			c.send(answerFor(r))
			if n == 0 {
				secure := c.Conn.(*tls.Conn)
				if err := errors.Join(secure.CloseWrite(), secure.NetConn().(*net.TCPConn).CloseWrite()); err != nil {
					t.Error(err)
				}
				close(ended)
				c.gone()
				return
			}
		}
	}))
	fetch(t, tr, identified("first"))
	wait(t, ended, "the server's end")
	r := identified("second")
	r.HeaderTimeout = 10 * time.Second
	if _, body := fetch(t, tr, r); body != "second" {
		t.Errorf("body %q", body)
	}
}

// TestEchoesAreComparedOnceAServerSendsThem: a proxy in between may replace the
// field, drop it, or answer itself.
func TestEchoesAreComparedOnceAServerSendsThem(t *testing.T) {
	answer := func(code int, ids ...string) string {
		s := fmt.Sprintf("HTTP/1.1 %d X\r\nContent-Length: 0\r\n", code)
		for _, id := range ids {
			s += "Audit-Id: " + id + "\r\n"
		}
		return s + "\r\n"
	}
	for name, c := range map[string]struct {
		first, second string // "" stands for the request's own answer
		want          error
		reused        bool // the connection, by a third request
	}{
		"another's":                       {"", answer(200, "x"), httpclient.ErrMismatched, false},
		"another's, an error":             {"", answer(500, "x"), httpclient.ErrMismatched, false},
		"none":                            {"", answer(200), httpclient.ErrMismatched, false},
		"none, an error":                  {"", answer(503), nil, false},
		"its own and another's":           {"", answer(200, "x", "second"), nil, true},
		"one that was never sent back":    {answer(200, "x"), answer(200, "y"), nil, true},
		"none, as ever":                   {answer(200), answer(200), nil, true},
		"one where there was none so far": {answer(200), answer(200, "x"), nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newTransport(t, rawServer(t, func(_ int, conn *rawConn) {
				for _, say := range []string{c.first, c.second, ""} {
					r, ok := conn.request()
					if !ok {
						return
					}
					if say == "" {
						say = answerFor(r)
					}
					conn.send(say)
				}
				conn.gone()
			}))
			fetch(t, tr, identified("first"))
			resp, err := tr.Do(context.Background(), identified("second"))
			if !errors.Is(err, c.want) {
				t.Fatalf("error %v, want %v", err, c.want)
			}
			if err == nil {
				readAll(t, resp)
			}
			if s := tr.Stats(); s.Idle == 1 != c.reused {
				t.Errorf("stats %+v, want the connection kept: %t", s, c.reused)
			}
		})
	}
}

// TestANewConnectionDoesNotReturnAnotherRequestsAnswer: a proxy in front of the
// API server may have mixed them up on its own connections.
func TestANewConnectionDoesNotReturnAnotherRequestsAnswer(t *testing.T) {
	tr := newTransport(t, rawServer(t, func(n int, c *rawConn) {
		r, _ := c.request()
		if n > 0 {
			r.Header.Set(idHeader, "first")
		}
		c.send(answerFor(r))
		c.gone()
	}))
	fetch(t, tr, identified("first"))
	second := identified("second")
	second.Fresh = true
	if _, err := tr.Do(context.Background(), second); !errors.Is(err, httpclient.ErrMismatched) {
		t.Errorf("error %v, want %v", err, httpclient.ErrMismatched)
	}
}

// TestARepeatedValueGetsAConnectionOfItsOwn: the answer to the first request
// could pass for that to the second.
func TestARepeatedValueGetsAConnectionOfItsOwn(t *testing.T) {
	tr := newTransport(t, rawServer(t, func(_ int, c *rawConn) {
		for {
			r, ok := c.request()
			if !ok {
				return
			}
			c.send(answerFor(r))
		}
	}))
	for i, id := range []string{"a", "b", "a", "c", "a", "a"} {
		r := identified(id)
		r.EchoChosen = true
		fetch(t, tr, r)
		if want := []uint64{1, 1, 2, 2, 3, 4}[i]; tr.Stats().Dials != want {
			t.Errorf("request %d (%s): %d connections were made, want %d", i, id, tr.Stats().Dials, want)
		}
	}
	if s := tr.Stats(); s.Open != 1 {
		t.Errorf("stats %+v, want one connection", s)
	}
}

// TestLateAnswersAreDiscarded sends the second answer while the next request
// waits for its own; a check of the idle connection cannot detect that.
func TestLateAnswersAreDiscarded(t *testing.T) {
	asked := make(chan struct{})
	tr := newTransport(t, rawServer(t, func(n int, c *rawConn) {
		r, _ := c.request()
		c.send(answerFor(r))
		if next, ok := c.request(); ok && n == 0 {
			c.send(answerFor(r))
			<-time.After(time.Millisecond)
			c.send(answerFor(next))
			close(asked)
		}
		c.gone()
	}))
	fetch(t, tr, identified("first"))
	if _, err := tr.Do(context.Background(), identified("second")); !errors.Is(err, httpclient.ErrMismatched) {
		t.Errorf("error %v, want %v", err, httpclient.ErrMismatched)
	}
	wait(t, asked, "the second request")
	if _, body := fetch(t, tr, identified("third")); body != "third" {
		t.Errorf("the third request got %q", body)
	}
}
