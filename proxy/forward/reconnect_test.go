package forward_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// withoutHTTP2 returns n servers that speak only HTTP/1.1, so that all requests use the pool.
func withoutHTTP2(t testing.TB, n int) (servers []*fakeapi.Server) {
	ca := fakeapi.NewCA(t)
	for range n {
		servers = append(servers, fakeapi.New(t, fakeapi.Options{CA: ca, HTTP1Only: true}))
	}
	return servers
}

// hangOpenConnections opens n connections from the relay to its one server, which then hangs on every
// request over them. New connections get the response.
func hangOpenConnections(t *testing.T, r *testdaemon.Relay, n int, response http.Handler) {
	t.Helper()
	var old sync.Map
	release := make(chan struct{})
	s := r.Servers[0]
	// the last lookup, which would bring a connection of its own
	s.AwaitDone("GET /apis/apiregistration.k8s.io/v1/apiservices", 1)
	s.Handle("POST /open", http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		old.Store(q.RemoteAddr, true)
		<-release
	}))
	var all sync.WaitGroup
	for range n {
		all.Go(func() { r.Do("POST", "/open", "") })
	}
	s.Await("POST /open", n)
	close(release)
	all.Wait()
	s.Handle("/api*", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if _, silent := old.Load(q.RemoteAddr); silent {
			fakeapi.Never().ServeHTTP(w, q)
			return
		}
		response.ServeHTTP(w, q)
	}))
}

func TestAReadOnADeadConnectionIsSentOverANewOne(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path string
		code int
	}{
		"an object":               {testdaemon.HedgedPath, 200},
		"one that does not exist": {testdaemon.HedgedPath, 404},
		"a short list":            {"/api/v1/pods?limit=500", 200},
		"discovery":               {"/apis", 200},
		"a log":                   {"/api/v1/namespaces/default/pods/a/log", 200},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			readOnDeadConnections(t, 1, c.path, c.code)
		})
	}
}

// A client's reads are repeated one after the other, and all within the 65 s of their timeout. So this test does not
// share the process with the parallel ones.
func TestMoreReadsThanTheHedgeBudgetLeaveDeadConnections(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		readOnDeadConnections(t, 30, testdaemon.HedgedPath, http.StatusOK)
	})
}

// readOnDeadConnections sends n reads at once, each of which meets a dead connection, and expects the server's code.
func readOnDeadConnections(t *testing.T, n int, path string, code int) {
	t.Helper()
	r := testdaemon.Start(t, withoutHTTP2(t, 1), testdaemon.Hedging)
	// No repeat ends before each read is sent. A later read could reuse the repeat's connection, and a late response
	// there would show a slow server, at which no read is repeated.
	allSent := make(chan struct{})
	hangOpenConnections(t, r, n+3, fakeapi.Until(allSent, fakeapi.Text(code, "here")))
	pattern, _, _ := strings.Cut(path, "?")
	earlier := r.Received(pattern)
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if got := r.Do("GET", path, ""); got.Code != code || got.Body != "here" {
				t.Errorf("got %+v, want %d", got, code)
			}
		})
	}
	r.Servers[0].Await(pattern, earlier+n+1) // the reads, and the first repeat
	close(allSent)
	all.Wait()
	if r.Metric(`kuberelay_hedges_total{cluster="test",result="won"}`) == 0 {
		t.Error("no read met a silent connection")
	}
	if got := r.Do("PUT", testdaemon.HedgedPath, "{}"); got.Code != code {
		t.Errorf("a write after that got %+v", got)
	}
}

// TestALongListOnADeadConnectionWaitsForTheProbes has the connection of the probes die too.
func TestALongListOnADeadConnectionWaitsForTheProbes(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, withoutHTTP2(t, 1), testdaemon.Hedging)
		hangOpenConnections(t, r, 1, fakeapi.Text(http.StatusOK, "here"))
		// One probe hangs and the next one passes.
		r.Servers[0].Handle("/readyz", fakeapi.Never(), fakeapi.Text(http.StatusOK, "ok"))
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != http.StatusOK || r.Received("/api/v1/pods") != 2 {
			t.Errorf("got %+v after %d attempts, want 200 after 2", got, r.Received("/api/v1/pods"))
		}
	})
}

func TestASlowServerIsNotAskedTwice(t *testing.T) {
	t.Parallel()
	response := fakeapi.Text(http.StatusOK, "slow")
	for name, c := range map[string]struct {
		path    string
		guesses bool
	}{
		"a long list":                      {"/api/v1/pods", false},
		"a profile":                        {"/debug/pprof/profile", false},
		"an object, after one wrong guess": {testdaemon.HedgedPath, true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, withoutHTTP2(t, 1), testdaemon.Hedging)
			read := func() {
				r.Do("GET", "/api/v1/nodes", "") // leaves a used connection
				if got := r.Do("GET", c.path, ""); got.Body != "slow" {
					t.Errorf("got %+v", got)
				}
			}
			if c.guesses { // the first request is answered as soon as it has been repeated
				repeated := make(chan struct{})
				r.Handle(c.path, fakeapi.Until(repeated, response),
					http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
						close(repeated)
						fakeapi.Never().ServeHTTP(w, q)
					}), response)
				read()
			}
			before := r.Received(c.path)
			r.Handle(c.path, fakeapi.Delay(2500*time.Millisecond, response)) // a read is repeated after 2.25 s at the latest
			read()
			if n := r.Received(c.path) - before; n != 1 {
				t.Errorf("the server got %d requests for one", n)
			}
		})
	}
}

func TestAReadWhoseServerDiesAfterTheHeadersGoesToAnother(t *testing.T) {
	t.Parallel()
	headers := func(length, start string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if length != "" {
				w.Header().Set("Content-Length", length)
			}
			w.Write([]byte(start))
			http.NewResponseController(w).Flush()
			fakeapi.Hangup().ServeHTTP(w, q)
		})
	}
	for name, dying := range map[string]http.Handler{
		"a long body":             headers("100000", ""),
		"a chunked body":          headers("", ""),
		"a part of a chunked one": headers("", `{"items":[`),
		"a part of a short body":  headers("100", "{"),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			r.Handle("/api/v1/pods", fakeapi.Text(http.StatusOK, "whole"))
			r.Servers[r.Bound()].Handle("/api/v1/pods", dying)
			if got := r.Do("GET", "/api/v1/pods", ""); got.Code != http.StatusOK || got.Body != "whole" ||
				r.Received("/api/v1/pods") != 2 {
				t.Errorf("got %+v after %d attempts, want the second server's answer", got, r.Received("/api/v1/pods"))
			}
		})
	}
}
