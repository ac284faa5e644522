package httpclient_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// offeringHTTP2 returns a Transport to a server that responds with the protocol and the client's address.
func offeringHTTP2(t *testing.T, accepted bool) *httpclient.Transport {
	return newServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Audit-Id", "right")
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
		}
		_, _ = io.WriteString(w, r.Proto+" "+r.RemoteAddr)
	}, func(s *httptest.Server) { s.EnableHTTP2 = accepted }).transport(t, func(o *httpclient.Options) {
		o.HTTP2, o.HealthData = true, func() silence.HealthData { return silence.HealthData{Prompt: time.Minute} }
	})
}

func shareable(method, target, id string) *httpclient.Request {
	return &httpclient.Request{
		Method: method, Target: target, Host: "a", Shareable: true, MultiClient: true, Write: method != "GET",
		Echo: "Audit-Id", Header: http.Header{"Audit-Id": {id}},
	}
}

func TestSequentialRequestsShareAConnectionOfEitherProtocol(t *testing.T) {
	for accepted, major := range map[bool]int{true: 2, false: 1} {
		tr := offeringHTTP2(t, accepted)
		watch, err := tr.Watch(t.Context(), shareable("GET", "/", "right"))
		if err != nil {
			t.Fatal(err)
		}
		first := readAll(t, watch)
		if _, next := fetch(t, tr, shareable("GET", "/", "right")); watch.ProtoMajor != major || next != first || !tr.Connected() {
			t.Errorf("a watch over %s, and a read over %s; want one open HTTP/%d connection", first, next, major)
		}
	}
}

func TestAMismatchedResponseDrainsTheHTTP2Connection(t *testing.T) {
	tr := offeringHTTP2(t, true)
	_, before := fetch(t, tr, shareable("POST", "/", "right"))
	if _, err := tr.Do(t.Context(), shareable("POST", "/", "wrong")); !errors.Is(err, httpclient.ErrMismatched) {
		t.Fatalf("got %v", err)
	}
	if resp, after := fetch(t, tr, shareable("POST", "/", "right")); after == before || resp.ProtoMajor != 2 {
		t.Errorf("first over %s, then over %s", before, after)
	}
}

func TestAWriteThatTimesOutOverHTTP2MayHaveBeenProcessed(t *testing.T) {
	r := shareable("POST", "/hang", "right")
	r.HeaderTimeout = time.Millisecond
	_, err := offeringHTTP2(t, true).Do(t.Context(), r)
	if e := asError(t, err); !e.Timeout() || e.NothingWritten() {
		t.Errorf("got %v, with %d bytes written", e, e.Written)
	}
}

func TestASlowServerErrorClosesAPooledConnectionEveryTenSeconds(t *testing.T) {
	for delay, want := range map[time.Duration]uint64{time.Second: 1, 2 * time.Second: 3} {
		synctest.Test(t, func(t *testing.T) {
			tr := newTransport(t, pipeServer(t, func(c *rawConn) {
				for _, ok := c.request(); ok; _, ok = c.request() {
					<-time.After(delay)
					c.send("HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 0\r\n\r\n")
				}
			}))
			for range 10 {
				fetch(t, tr, get("/"))
			}
			if dials := tr.Stats().Dials; dials != want {
				t.Errorf("%d connections for 10 errors after %v each, want %d", dials, delay, want)
			}
		})
	}
}
