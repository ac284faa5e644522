package forward_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// One client repeats a request that every API server aborts. That counts against the servers only once
// a second client's requests fail too.
func TestSharedOneClientCannotOpenABreaker(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		for _, s := range r.Servers {
			s.Handle("GET "+testdaemon.Pods+"/crash", fakeapi.RST())
			s.Handle("GET "+testdaemon.Pods+"/overload", fakeapi.Text(503, "overloaded"))
		}
		ask := func(token, name string) {
			if got := r.Ask(t, "GET "+testdaemon.Pods+"/"+name+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(token)); got.Code < 500 {
				t.Fatalf("%s: answer %d, want the fault", name, got.Code)
			}
		}
		open := func() (n int) {
			for i := range r.Servers {
				if r.State(i).Breaker != "closed" {
					n++
				}
			}
			return n
		}
		for range 20 {
			ask(testdaemon.BobToken, "crash")
			ask(testdaemon.BobToken, "overload")
		}
		if n := open(); n != 0 {
			t.Errorf("one client opened %d breakers", n)
		}
		for i := 0; i < 100 && open() == 0; i++ {
			ask([]string{testdaemon.AliceToken, testdaemon.BobToken, testdaemon.CarolToken}[i%3], "crash")
		}
		if open() == 0 {
			t.Error("three clients fail in turn, and no breaker opens")
		}
	})
}

// One client repeats a request that every API server aborts. Another client's failed read must still
// be retried.
func TestSharedOneClientCannotExhaustTheRetryBudget(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 3)
		r.Handle("GET "+testdaemon.Pods+"/crash", fakeapi.RST())
		var asked atomic.Int32
		broken, fine := fakeapi.RST(), fakeapi.Text(200, "fine")
		r.Handle("GET "+testdaemon.Pods+"/lost-once", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if asked.Add(1) == 1 {
				broken.ServeHTTP(w, req)
				return
			}
			fine.ServeHTTP(w, req)
		}))
		for range 39 {
			if got := r.Do("GET", testdaemon.Pods+"/crash", "", "Authorization",
				"Bearer "+testdaemon.BobToken); got.Code != 502 {
				t.Fatalf("response %+v, want 502", got)
			}
		}
		const most = 70
		// A reset of a reused connection can look like an idle timeout, whose retry the budget does not count.
		exempt := r.Metric(`kuberelay_retries_total{cluster="test",reason="stale"}`)
		if n := r.Received("GET " + testdaemon.Pods + "/crash"); n < 50 || n-exempt > most {
			t.Errorf("39 requests were sent %d times, want some 62 (the client's share) and %d exempt retries", n, exempt)
		}
		if got := r.Do("GET", testdaemon.Pods+"/lost-once", "", "Authorization",
			"Bearer "+testdaemon.AliceToken); got.Code != 200 {
			t.Errorf("the other client's answer is %+v after %d attempts, want 200", got, asked.Load())
		}
	})
}

// The API server ends such requests with 504, or breaks off the response that it has begun.
func TestAClientsOwnTimeoutIsCountedAgainstNoServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, query string
		end           http.Handler
	}{
		"504 to a HEAD":      {"HEAD", "", fakeapi.Timeout504()},
		"504 in other words": {"GET", "?timeout=1ns", fakeapi.Text(504, "context deadline exceeded")},
		"no response":        {"GET", "?timeout=1ns", fakeapi.RST()},
		"half of a response": {"GET", "?timeout=1ns", fakeapi.RSTMidBody(1<<20, 1<<10)},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			const requests = 12
			r.Handle(c.method+" "+testdaemon.Pods, c.end)
			for range requests {
				// On a new connection, or net/http would repeat the request.
				if got := r.Do(c.method, testdaemon.Pods+c.query, "", "Connection", "close"); got.Err == nil &&
					got.Code < 500 {
					t.Fatalf("response %d, want the fault", got.Code)
				}
				wantHealthy(t, r)
			}
			if n := r.Received(c.method + " " + testdaemon.Pods); n != requests {
				t.Errorf("%d requests were sent %d times", requests, n)
			}
		})
	}
}

// wantHealthy fails if requests have opened a breaker, or are the reason for a server's state.
func wantHealthy(t *testing.T, r *testdaemon.Relay) {
	t.Helper()
	for i := range r.Servers {
		if s := r.State(i); s.Breaker != "closed" || s.State != "READY" && strings.Contains(s.Reason, "of a request") {
			t.Fatalf("server %d is %s (%s), its breaker %s", i, s.State, s.Reason, s.Breaker)
		}
	}
}

func TestSharedOneClientCannotKeepAServerSuspect(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1)
		r.Handle("GET "+testdaemon.Pods+"/crash", fakeapi.RSTMidBody(1<<20, 1<<10))
		crash := func() {
			if got := r.Do("GET", testdaemon.Pods+"/crash", "", "Authorization", "Bearer "+testdaemon.BobToken); got.Err == nil {
				t.Fatalf("response %d, want it broken off", got.Code)
			}
		}
		was := r.State(0).Since
		crash()
		r.Await("SUSPECT, and READY again", func() bool { s := r.State(0); return s.State == "READY" && s.Since.After(was) })
		for range 20 {
			crash()
			wantHealthy(t, r.Relay)
		}
	})
}
