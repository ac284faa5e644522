package forward_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// Resuming a stream takes a new attempt with another query, while the response to the client stays
// open.
func TestASourceReopensAfterTheResponseHasBegun(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		asked := make(chan string, 2)
		cluster := testdaemon.ClusterAt(t, func(conn net.Conn) {
			in := bufio.NewReader(conn)
			for {
				r, err := http.ReadRequest(in)
				if err != nil {
					return
				}
				asked <- r.URL.RawQuery
				_, _ = io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
			}
		})
		gates := testdaemon.Gates(cluster, &accesscontrol.Registry{}, unobserved{})
		const path = "/api/v1/namespaces/x/pods/p/log"
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?follow=true", nil)
		w := httptest.NewRecorder()
		admitted := &gates.Admit(w, r).Request
		source := forward.NewSource(admitted)
		wasAsked := func(query string, f *forward.Failure) {
			if f != nil {
				t.Fatalf("%s: %+v", query, f)
			}
			if got := <-asked; got != query {
				t.Errorf("the API server was asked for %q, want %q", got, query)
			}
			source.Reject()
		}
		wasAsked("follow=true", source.Open("follow=true", nil))
		source.WriteHeader(true)
		w = httptest.NewRecorder() // nothing more may be written to the client
		admitted.Writer = w
		wasAsked("follow=true&sinceTime=x", source.Reopen("follow=true&sinceTime=x"))
		// the recorder's own code
		if attempts := admitted.Result.Attempts; w.Code != http.StatusOK || len(w.Header()) > 0 || attempts != 2 {
			t.Errorf("after %d attempts the client has been sent %d %v", attempts, w.Code, w.Header())
		}
		source.Close()
		if n := cluster.Pool.Status()[0].Streams; n != 0 {
			t.Errorf("%d attempts are still in flight", n)
		}
	})
}

// unobserved is an observer that ignores requests.
type unobserved struct{ accesscontrol.Observer }

func (unobserved) Begin(*accesscontrol.Request) {}
func (unobserved) End(*accesscontrol.Request)   {}
