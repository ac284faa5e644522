package forward_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

func TestAWriteWaitsForTheServerThatLostItsClientsHedge(t *testing.T) {
	const first, second = "a.test:80", "b.test:80"
	const hedgeAfter, never = 100 * time.Millisecond, time.Minute
	for name, test := range map[string]struct {
		client, method    string
		responds, suspect time.Duration // counted from the hedge
		waits             time.Duration
		at                string
	}{
		"until it responds":               {"alice", "DELETE", time.Second / 2, never, time.Second / 2, first},
		"until its state changes":         {"alice", "DELETE", never, time.Second, time.Second, second},
		"for at most 2 s":                 {"alice", "DELETE", never, never, 2 * time.Second, first},
		"another client's write does not": {"bob", "DELETE", never, never, 0, first},
		"a read does not":                 {"alice", "HEAD", never, never, 0, first},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				respond := make(chan struct{})
				c := testdaemon.ClusterOf(t, func(_ context.Context, _, address string) (net.Conn, error) {
					return pipeTo(func(conn net.Conn) {
						if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil && r.Method == "GET" && address == first {
							<-respond
						}
						io.WriteString(conn, "HTTP/1.1 204 No Content\r\nConnection: close\r\nServer: "+address+"\r\n\r\n")
					}), nil
				}, first, second)
				testdaemon.Configure(c, func(s *forward.Settings) {
					s.Hedge = hedge.Config{After: hedge.After(hedgeAfter), Budget: 1}
				})
				send := func(client, method string) (server string) {
					w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, "/api/v1/nodes/a", nil)
					admitted := &testdaemon.Gates(c, &accesscontrol.Registry{}, unobserved{}).Admit(w, r).Request
					admitted.Account.Key = client
					forward.Serve(admitted)
					return w.Header().Get("Server")
				}
				c.Pool.SetClass(second, balancer.Suspect) // so that both clients are bound to the first
				send("alice", "HEAD")
				send("bob", "HEAD")
				c.Pool.SetClass(second, balancer.Ready)
				if got := send("alice", "GET"); got != second {
					t.Errorf("the read's response is from %q, want the hedge to win", got)
				}

				began := time.Now()
				time.AfterFunc(test.responds, func() { close(respond) })
				time.AfterFunc(test.suspect, func() {
					c.Pool.SetClass(first, balancer.Suspect)
					c.StateChanged(first)
				})
				if got := send(test.client, test.method); got != test.at || time.Since(began) != test.waits {
					t.Errorf("it went to %q after %v, want %s after %v", got, time.Since(began), test.at, test.waits)
				}
				<-respond
			})
		})
	}
}
