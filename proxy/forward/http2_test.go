package forward_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// Watches use HTTP/2. A watch that the server has not processed is retried, and the client sees a
// single response.
func TestHTTP2FaultsOnWatches(t *testing.T) {
	t.Parallel()
	event := fakeapi.Text(200, "{\"type\":\"BOOKMARK\"}\n")
	for name, fault := range map[string]http.Handler{
		"REFUSED_STREAM":                         fakeapi.RefusedStream(),
		"GOAWAY, not processed":                  fakeapi.GoAwayUnprocessed(),
		"GOAWAY and answered":                    fakeapi.GoAwayThenAnswer(event),
		"GOAWAY, then the connection is gone":    fakeapi.GoAwayThenHangup(),
		"the connection is reset before headers": fakeapi.RST(),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			bound := r.Bound()
			r.Servers[bound].Handle("GET /api/v1/pods", fault, event)
			r.Servers[1-bound].Handle("GET /api/v1/pods", event)
			got := r.Do("GET", "/api/v1/pods?watch=true", "")
			if got.Err != nil || got.Code != 200 || got.Body != "{\"type\":\"BOOKMARK\"}\n" {
				t.Errorf("watch: %+v, want its one event", got)
			}
			if first := r.Servers[bound].Requests("GET /api/v1/pods"); len(first) == 0 || first[0].Proto != "HTTP/2.0" {
				t.Errorf("the watch did not go over HTTP/2: %+v", first)
			}
			if s := r.State(bound); s.Breaker != "closed" {
				t.Errorf("the breaker moved: %+v", s)
			}
		})
	}
}

// overBothProtocols runs a test with n servers that speak HTTP/2, and with n that do not.
func overBothProtocols(t *testing.T, name string, n int, test func(*testing.T, *testdaemon.Relay)) {
	for protocol, servers := range map[string]func(testing.TB, int) []*fakeapi.Server{
		"HTTP2": testdaemon.Servers, "HTTP1": withoutHTTP2,
	} {
		testnet.Run(t, strings.TrimSpace(protocol+" "+name), func(t *testing.T) {
			r := testdaemon.Start(t, servers(t, n), testdaemon.EndingStreams)
			r.Handle("*", fakeapi.Text(200, "fine"))
			openHTTP2(r)
			test(t, r)
		})
	}
}

// openHTTP2 makes sure of an HTTP/2 connection, if the server allows one. Only a watch waits for that.
func openHTTP2(r *testdaemon.Relay, headers ...string) {
	const path = "/api/v1/namespaces/default/configmaps"
	r.Handle("GET "+path, fakeapi.Text(404, ""))
	r.Do("GET", path+"?watch=true", "", headers...)
}

func TestAWriteIsSentAgainOnlyIfItWasNotProcessed(t *testing.T) {
	t.Parallel()
	created := fakeapi.Text(201, "created")
	for name, test := range map[string]struct {
		fault       http.Handler
		code, times int
	}{
		"REFUSED_STREAM":                      {fakeapi.RefusedStream(), 201, 2},
		"GOAWAY, not processed":               {fakeapi.GoAwayUnprocessed(), 201, 2},
		"GOAWAY and a response":               {fakeapi.GoAwayThenAnswer(created), 201, 1},
		"GOAWAY, then the connection is gone": {fakeapi.GoAwayThenHangup(), 502, 1},
		"the connection is reset":             {fakeapi.RST(), 502, 1},
	} {
		for size, body := range map[string]string{"small": "{}", "large": strings.Repeat("0123456", 100_000)} {
			testnet.Run(t, name+", "+size, func(t *testing.T) {
				r := testdaemon.Start(t, testdaemon.Servers(t, 1))
				openHTTP2(r)
				r.Handle("POST /api/v1/pods", test.fault, created)
				got := r.Do("POST", "/api/v1/pods", body)
				r.Servers[0].AwaitDone("POST /api/v1/pods", test.times)
				sent := r.Servers[0].Requests("POST /api/v1/pods")
				if got.Code != test.code || len(sent) != test.times || sent[0].Proto != "HTTP/2.0" {
					t.Fatalf("got %+v after %+v, want %d after %d requests", got, sent, test.code, test.times)
				}
				if sent[len(sent)-1].BodyHash != fakeapi.HashOf([]byte(body)) {
					t.Error("the body has changed")
				}
			})
		}
	}
}

func TestAWriteThatHTTP2AlwaysRefusesUsesThePool(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		openHTTP2(r)
		r.Handle("POST /api/v1/pods", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.ProtoMajor == 2 {
				fakeapi.RefusedStream().ServeHTTP(w, q)
			}
		}))
		if got := r.Do("POST", "/api/v1/pods", "{}"); got.Code != 200 || r.Received("POST /api/v1/pods") != 9 {
			t.Errorf("got %+v after %d requests, want 200 after 9", got, r.Received("POST /api/v1/pods"))
		}
	})
}

// wantProtocol sends a request to a relay with one server, and checks how it arrives.
func wantProtocol(t *testing.T, r *testdaemon.Relay, want, request, body string, headers ...string) {
	t.Helper()
	method, uri, _ := strings.Cut(request, " ")
	pattern, _, _ := strings.Cut(request, "?")
	r.Handle(pattern, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Protocol", q.Proto)
		fakeapi.Text(200, "{}").ServeHTTP(w, q)
	}))
	if got := r.Do(method, uri, body, headers...); got.Header.Get("Protocol") != want {
		t.Errorf("%s: got %+v, want %s", request, got, want)
	}
}

func TestWhichRequestsUseHTTP2(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const http1, http2, pods = "HTTP/1.1", "HTTP/2.0", testdaemon.Pods
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		openHTTP2(r)
		wantProtocol(t, r, http2, "GET "+pods, "")
		wantProtocol(t, r, http2, "PUT "+pods+"/a", strings.Repeat("x", 3<<20))
		wantProtocol(t, r, http1, "PUT "+pods+"/a", strings.Repeat("x", 4<<20+1))
		wantProtocol(t, r, http1, "PUT "+pods+"/a", "{}", "Authorization", "Bearer own")
		wantProtocol(t, r, http1, "GET "+pods+"/a/log", "")
		wantProtocol(t, r, http1, "POST "+pods+"/a/proxy/x", "{}")

		release := make(chan struct{})
		r.Handle("DELETE "+pods+"/slow", fakeapi.Until(release, fakeapi.Text(200, "{}")))
		var slow sync.WaitGroup
		slow.Go(func() { r.Do("DELETE", pods+"/slow", "") })
		r.Servers[0].Await("DELETE "+pods+"/slow", 1)
		wantProtocol(t, r, http1, "GET "+pods+"/a", "")
		wantProtocol(t, r, http2, "PUT "+pods+"/a", "{}")
		close(release)
		slow.Wait()
		wantProtocol(t, r, http2, "GET "+pods+"/a", "")

		shared, alice := testdaemon.StartShared(t, 1).Relay, []string{"Authorization", "Bearer " + testdaemon.AliceToken}
		openHTTP2(shared, alice...)
		wantProtocol(t, shared, http2, "PUT "+pods+"/a", strings.Repeat("x", 1<<20), alice...)
		wantProtocol(t, shared, http1, "GET "+pods, "", alice...)
		wantProtocol(t, shared, http1, "GET "+pods+"?limit=500&resourceVersion=0", "", alice...)
		wantProtocol(t, shared, http2, "GET "+pods+"?limit=500", "", alice...)
	})
}

// A custom resource counts as possibly aggregated, so only the GOAWAY shows which server is shutting down.
func TestAWriteOfACustomResourceLeavesAServerThatShutsDown(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/example.com/v1/widgets"
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		bound := r.Bound()
		openHTTP2(r)
		r.Servers[bound].Handle("POST "+path, fakeapi.GoAwayThenAnswer(fakeapi.ShuttingDown429()))
		r.Servers[1-bound].Handle("POST "+path, fakeapi.Text(201, "created"))
		if got := r.Do("POST", path, "{}"); got.Code != 201 || r.Received("POST "+path) != 2 {
			t.Errorf("got %+v, want the second server's 201", got)
		}
	})
}

func TestAConnectionThatRespondsOnlyToPingsIsReplaced(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.Hedging)
		openHTTP2(r)
		hangOpenConnections(t, r, 1, fakeapi.Text(200, "here"))
		for _, method := range []string{"GET", "DELETE"} {
			if got := r.Do(method, testdaemon.HedgedPath, ""); got.Code != 200 {
				t.Errorf("%s: got %+v, want 200", method, got)
			}
			awaitHedgeLosers(r)
		}
		if n := r.Received("GET " + testdaemon.HedgedPath); n < 2 {
			t.Error("the read has met no hung connection")
		}
	})
}
