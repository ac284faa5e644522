package forward_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// twoHosts returns a listener whose two upstreams count as kuberelay hosts.
func twoHosts(t *testing.T) *testdaemon.Streams {
	s := testdaemon.NewStreams(t, 2)
	s.Cluster.Hosts = new(hosts.Upstreams)
	for _, server := range s.Servers {
		s.Cluster.Hosts.Accepted(server.Addr, time.Now(), true)
	}
	return s
}

func hostError(a localreply.Status) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { a.Write(w, localreply.AuditID(q)) })
}

func TestAHostsOwnErrorSendsAReadToAnotherHost(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for _, a := range []localreply.Status{localreply.NoUpstream("none"), localreply.BadGateway("lost")} {
			s := twoHosts(t)
			first := make(chan struct{}, 1)
			first <- struct{}{}
			for _, server := range s.Servers {
				server.Handle("GET /api/v1/nodes", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
					select {
					case <-first:
						hostError(a).ServeHTTP(w, q)
					default:
						fakeapi.Text(http.StatusOK, "fine").ServeHTTP(w, q)
					}
				}))
			}
			s.Read(s.Open("/api/v1/nodes"), "fine")
			for i, server := range s.Servers {
				if got := server.Requests("GET /api/v1/nodes"); len(got) != 1 || got[0].Header.Get(hosts.AttemptHeader) == "" {
					t.Errorf("after %d, host %d got %+v, want one request with %s", a.Code, i, got, hosts.AttemptHeader)
				}
			}
		}
	})
}

func TestAWatchThatAHostNoLongerAllowsIsNotResumed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		response localreply.Status
		next     int // the status of the next request
	}{
		"revoked": {localreply.Status{Code: http.StatusUnauthorized, Message: hosts.RevokedMessage}, http.StatusUnauthorized},
		"denied":  {localreply.Forbidden(hosts.DeniedCause, hosts.DeniedMessage), http.StatusOK},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := twoHosts(t)
			events := s.Watch("&resourceVersion=100")
			s.Next(events, s.History.Happen("ADDED", "a"))
			first := s.History.Serving()
			s.Servers[first].Handle("GET "+hosts.Path, hostError(c.response))
			s.Replicas[first].End()
			asked := s.Servers[first].Await("GET "+hosts.Path, 1)[0].Header.Get(hosts.StreamHeader)
			if !strings.HasPrefix(asked, testdaemon.AllPods+"?watch=true") {
				t.Errorf("the host is asked about %q, want the watch", asked)
			}
			if event, err := fakeapi.ReadPodEvent(events); err == nil && event.Type != "ERROR" {
				t.Errorf("got %+v, want the watch to end", event)
			}
			if got := s.Servers[1-first].Requests(testdaemon.PodWatches); len(got) > 0 {
				t.Errorf("the other host got %+v, want no watch", got)
			}
			resp, err := s.Client.Get(s.URL + "/version")
			if err != nil {
				t.Fatal(err)
			}
			if body := testdaemon.ReadAll(t, resp); resp.StatusCode != c.next {
				t.Errorf("the next request got %d %s, want %d", resp.StatusCode, body, c.next)
			}
		})
	}
}

func TestAWriteGoesToAnotherHostOnlyIfTheClusterHasRefusedTheCredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for attempts, a := range map[int]localreply.Status{2: localreply.RefusedCredential("id"), 1: localreply.BadGateway("lost")} {
			s := twoHosts(t)
			for _, server := range s.Servers {
				server.Handle("POST /api/v1/nodes", hostError(a))
			}
			resp, err := s.Client.Post(s.URL+"/api/v1/nodes", "application/json", strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			body, got := testdaemon.ReadAll(t, resp),
				len(s.Servers[0].Requests("POST /api/v1/nodes"))+len(s.Servers[1].Requests("POST /api/v1/nodes"))
			if got != attempts || !strings.Contains(body, string(a.Cause)) {
				t.Errorf("%s after %d attempts, want %s after %d", body, got, a.Cause, attempts)
			}
		}
	})
}
