package forward_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// awaitHedgeLosers waits for the end of all attempts, also of those that no client waits for.
func awaitHedgeLosers(r *testdaemon.Relay) {
	r.T.Helper()
	r.Await("no attempts in flight", func() bool {
		return !slices.ContainsFunc(r.Daemon.Status().Clusters[0].Upstreams,
			func(u admin.UpstreamStatus) bool { return u.InFlight > 0 })
	})
}

// Nine concurrent reads go to a server that passes its probes, but hangs on requests.
func TestReadsLeaveAServerThatHangs(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 3), testdaemon.Hedging)
		hung, release := r.HangOne(fakeapi.Text(http.StatusOK, "here"))
		var all sync.WaitGroup
		for range 9 {
			all.Go(func() {
				if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusOK || got.Body != "here" {
					t.Errorf("got %+v, want 200 here", got)
				}
			})
		}
		all.Wait()

		// Its probes pass, and yet it gets nothing new.
		r.AwaitState(hung, "SUSPECT")
		before := len(r.Servers[hung].Requests())
		for range 20 {
			r.Do("GET", "/api/v1/nodes/any", "")
			r.Do("GET", "/api/v1/nodes?resourceVersion=0", "")
		}
		for _, q := range r.Servers[hung].Requests()[before:] {
			if strings.Contains(q.Target, "/nodes") {
				t.Errorf("the server that hangs got %s %s", q.Method, q.Target)
			}
		}
		if won := r.Metric(`kuberelay_hedges_total{cluster="test",result="won"}`); won == 0 {
			t.Error("no read was answered by a second server")
		}

		release()
		r.AwaitState(hung, "READY")
	})
}

// The client's primary server responds late to every request.
func TestOnlyReadsOfTheLatestStateAreHedged(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		method, path string
		want         int // servers that are asked
	}{
		"an object":                     {"GET", "/api/v1/namespaces/default/configmaps/a", 2},
		"its head":                      {"HEAD", "/api/v1/namespaces/default/configmaps/a", 2},
		"a list of few":                 {"GET", "/api/v1/pods?limit=500", 2},
		"a list of many":                {"GET", "/api/v1/pods?limit=501", 1},
		"a list without a limit":        {"GET", "/api/v1/pods", 1},
		"a read that a cache may serve": {"GET", "/api/v1/namespaces/default/configmaps/a?resourceVersion=0", 1},
		"a path of no resource":         {"GET", "/openapi/v2", 1},
		"a log":                         {"GET", "/api/v1/namespaces/default/pods/a/log", 1},
		"a service":                     {"GET", "/api/v1/namespaces/default/services/a/proxy/x", 1},
		"a deletion":                    {"DELETE", "/api/v1/namespaces/default/configmaps/a", 1},
		"a creation":                    {"POST", "/api/v1/namespaces/default/configmaps", 1},
		"a replacement":                 {"PUT", "/api/v1/namespaces/default/configmaps/a", 1},
		"a patch":                       {"PATCH", "/api/v1/namespaces/default/configmaps/a", 1},
		"a review":                      {"POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", 1},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
			pattern, _, _ := strings.Cut(test.method+" "+test.path, "?")
			var asked atomic.Int32
			r.Handle(pattern, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				delay := 100 * time.Millisecond
				if int(asked.Add(1)) < test.want {
					delay = time.Minute // however long the hedge takes
				}
				fakeapi.Delay(delay, fakeapi.Text(http.StatusOK, "{}")).ServeHTTP(w, q)
			}))
			body := ""
			if test.method == "POST" || test.method == "PUT" || test.method == "PATCH" {
				body = "{}"
			}
			if got := r.Do(test.method, test.path, body); got.Code != http.StatusOK {
				t.Errorf("got %+v, want 200", got)
			}
			if got := r.Received(pattern); got != test.want {
				t.Errorf("%d servers were asked, want %d", got, test.want)
			}
		})
	}
}

// TestAHedgesErrorDoesNotReplaceALateSuccess has the second server respond first, but with an error.
func TestAHedgesErrorDoesNotReplaceALateSuccess(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
		bound, release := r.HangOne(fakeapi.Text(http.StatusOK, "late and good"))
		other := r.Servers[1-bound]
		other.Handle("GET "+testdaemon.HedgedPath, fakeapi.APF())
		go func() {
			other.AwaitDone("GET "+testdaemon.HedgedPath, 1)
			release()
		}()
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "late and good" {
			t.Errorf("got %+v, want the first server's answer", got)
		}
	})
}

// The first server responds shortly after the hedge has won. An HTTP/1.1 connection can be reused only if that
// response is read to its end.
func TestAHedgeLosersConnectionIsUsedAgain(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, withoutHTTP2(t, 2), testdaemon.Hedging)
		hung, release := r.HangOne(fakeapi.Text(http.StatusOK, strings.Repeat("x", 20_000)))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusOK {
			t.Fatalf("got %+v, want 200", got)
		}
		release()
		awaitHedgeLosers(r)
		slow := r.Servers[hung]
		loser := slow.Requests("GET " + testdaemon.HedgedPath)[0]

		// The daemon's own requests open connections too. One read for each takes all that are idle.
		const path = "/api/v1/nodes/any"
		open, _ := slow.Connections()
		respond := make(chan struct{})
		slow.Handle("GET "+path, fakeapi.Until(respond, fakeapi.Text(http.StatusOK, "{}")))
		var reads sync.WaitGroup
		defer reads.Wait()
		defer close(respond)
		for range open {
			reads.Go(func() { r.Do("GET", path+"?resourceVersion=0", "") }) // such a read does not leave its server
		}
		reusesConnection := func(q fakeapi.Request) bool { return q.Conn == loser.Conn && q.Seq > loser.Seq }
		r.Await("another request on the loser's connection", func() bool {
			return slices.ContainsFunc(slow.Requests(), reusesConnection)
		})
	})
}

// Both attempts must be cancelled, and count against neither server.
func TestAClientThatLeavesEndsBothReads(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
		r.Handle("GET "+testdaemon.HedgedPath, fakeapi.Never())
		w := r.Dial(t)
		w.Send("GET " + testdaemon.HedgedPath + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
		for _, s := range r.Servers {
			s.Await("GET "+testdaemon.HedgedPath, 1)
		}
		_ = w.Conn.Close()
		for _, s := range r.Servers {
			s.AwaitDone("GET "+testdaemon.HedgedPath, 1)
		}
		awaitHedgeLosers(r)
		for _, s := range r.Servers {
			if n := r.Metric(`kuberelay_upstream_requests_total{cluster="test",outcome="canceled",upstream="` + s.Addr + `"}`); n != 1 {
				t.Errorf("%d reads at %s ended with their client, want 1", n, s.Addr)
			}
		}
	})
}

// An unauthenticated client's read is in flight at two servers when the listener becomes shared.
func TestAListenerThatBecomesSharedEndsBothReads(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		single := true
		r := testdaemon.StartShared(t, 2, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			testdaemon.Hedging(cfg)
			if single {
				cfg.Listeners[0] = config.DefaultListener("proxy", "127.0.0.1:0", "test")
			}
		})
		r.Handle("GET "+testdaemon.HedgedPath, fakeapi.Never())
		w := r.Connect("proxy")
		w.Send("GET " + testdaemon.HedgedPath + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
		for _, s := range r.Servers {
			s.Await("GET "+testdaemon.HedgedPath, 1)
		}
		single = false
		r.Reload(func(*config.Configuration) {})
		if got := w.Receive("GET"); got.Code != http.StatusBadGateway ||
			!strings.Contains(got.Body, "the listener was removed") {
			t.Errorf("got %d %s, want 502 and why", got.Code, got.Body)
		}
		for _, s := range r.Servers {
			s.AwaitDone("GET "+testdaemon.HedgedPath, 1)
		}
	})
}

// A mismatched response must be reported to operators, even if no client could have received it.
func TestAHedgeLosersResponseOfAnotherRequestIsCounted(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
		r.Handle("*", echoAuditID("", "fine"))
		slow, release := r.HangOneAndAnswer(echoAuditID("another", "secret"), echoAuditID("", "fine"))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "fine" {
			t.Errorf("got %+v, want the second server's answer", got)
		}
		release()
		awaitHedgeLosers(r)
		if n := r.Metric(`kuberelay_mismatched_answers_total{cluster="test",upstream="` + r.Servers[slow].Addr + `"}`); n != 1 {
			t.Errorf("%d answers were counted, want 1", n)
		}
	})
}

// TestHedgesOnASlowClusterStayWithinTheBudget has all servers take three times as long as a read
// waits at first.
func TestHedgesOnASlowClusterStayWithinTheBudget(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 3),
			func(cfg *config.Configuration) { cfg.Clusters[0].Hedge = hedge.DefaultConfig() })
		r.Handle("GET "+testdaemon.HedgedPath, fakeapi.Delay(300*time.Millisecond, fakeapi.Text(http.StatusOK, "slow")))
		const clients, rounds = 20, 5
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				for range rounds {
					if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "slow" {
						t.Errorf("got %+v", got)
					}
				}
			})
		}
		all.Wait()
		const share = clients * rounds / 20 // of the budget
		if got := r.Received("GET " + testdaemon.HedgedPath); got <= clients*rounds || got > clients*rounds+share {
			t.Errorf("the servers got %d requests for %d, want some more, and at most %d", got, clients*rounds, share)
		}
	})
}

// A server hangs on a read, and then fails its probes.
func TestAHedgeLoserEndsWhenItsServerIsDown(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.QuickProbes, testdaemon.Hedging)
		hung, _ := r.HangOne(fakeapi.Text(http.StatusOK, "here"))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "here" {
			t.Errorf("got %+v, want the second server's answer", got)
		}
		for _, probe := range []string{"/readyz", "/livez"} {
			r.Servers[hung].Handle(probe, fakeapi.Hangup())
		}
		r.AwaitState(hung, "DOWN")
		awaitHedgeLosers(r)
	})
}

// TestAHedgeLoserEndsDespiteAPanic: its server would count it as in flight forever.
func TestAHedgeLoserEndsDespiteAPanic(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
		planted := plant.At(t, "overtaken read")
		slow, _ := r.HangOne(fakeapi.Text(http.StatusOK, "here"))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "here" {
			t.Errorf("got %+v, want the second server's answer", got)
		}
		planted.Await()
		r.Servers[slow].AwaitDone("GET "+testdaemon.HedgedPath, 1)
		awaitHedgeLosers(r)
	})
}

// TestAFailedHedgeIsReleasedAtOnce has the second server refuse a read for which the first one
// takes long.
func TestAFailedHedgeIsReleasedAtOnce(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
		bound, release := r.HangOne(fakeapi.Text(http.StatusOK, "late and good"))
		other := r.Servers[1-bound]
		other.Handle("GET "+testdaemon.HedgedPath, fakeapi.APF())
		var all sync.WaitGroup
		all.Go(func() {
			if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "late and good" {
				t.Errorf("got %+v, want the first server's answer", got)
			}
		})
		defer all.Wait()
		defer release()
		other.AwaitDone("GET "+testdaemon.HedgedPath, 1)
		r.Await("the second server to have nothing in flight", func() bool {
			return !slices.ContainsFunc(r.Daemon.Status().Clusters[0].Upstreams,
				func(u admin.UpstreamStatus) bool { return u.ID == other.Addr && u.InFlight > 0 })
		})
	})
}

// Stopping must neither wait for the losing attempt nor leak it.
func TestAStopDoesNotWaitForAHedgeLoser(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging, func(cfg *config.Configuration) {
			cfg.Grace = time.Minute // longer than testdaemon.Stop waits
		})
		slow, _ := r.HangOne(fakeapi.Text(http.StatusOK, "here"))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Body != "here" {
			t.Errorf("got %+v, want the second server's answer", got)
		}
		testdaemon.Stop(t, r.Daemon)
		r.Servers[slow].AwaitDone("GET "+testdaemon.HedgedPath, 1)
	})
}

// kuberelay may lack permission to find out which groups are aggregated.
func TestReadsOfAPIsThatMayBeAggregatedAreNotHedged(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/example.org/v1/widgets/a"
		servers := testdaemon.Servers(t, 2)
		for _, s := range servers {
			s.Handle("GET /apis/apiregistration.k8s.io/v1/apiservices",
				fakeapi.Status(http.StatusForbidden, "Forbidden", "no", 0))
		}
		r := testdaemon.Start(t, servers, testdaemon.Hedging)
		r.Handle("GET "+path, fakeapi.Delay(100*time.Millisecond, fakeapi.Text(http.StatusOK, "{}")))
		if got := r.Do("GET", path, ""); got.Code != http.StatusOK {
			t.Errorf("got %+v, want 200", got)
		}
		if got := r.Received("GET " + path); got != 1 {
			t.Errorf("%d servers were asked, want 1", got)
		}
	})
}

// TestALateReadIsSentThreeTimesAtMost has all servers be late, and then fail.
func TestALateReadIsSentThreeTimesAtMost(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 6), testdaemon.Hedging)
		r.Handle("GET "+testdaemon.HedgedPath,
			fakeapi.Delay(100*time.Millisecond, fakeapi.Text(http.StatusServiceUnavailable, "no")))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusServiceUnavailable {
			t.Errorf("got %+v, want 503", got)
		}
		if got := r.Received("GET " + testdaemon.HedgedPath); got != 3 {
			t.Errorf("it was sent %d times, want 3", got)
		}
	})
}

func TestAHedgeLoserMayEndWithItsClientsTimeout(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging,
			func(cfg *config.Configuration) { cfg.Clusters[0].Balancer.Breaker.ConsecutiveFailures = 1 })
		slow, release := r.HangOneAndAnswer(fakeapi.RST(), fakeapi.Text(http.StatusOK, "fine"))
		if got := r.Do("GET", testdaemon.HedgedPath+"?timeout=1ns", ""); got.Body != "fine" {
			t.Errorf("got %+v, want the second server's answer", got)
		}
		release()
		awaitHedgeLosers(r)
		series := `kuberelay_upstream_requests_total{cluster="test",outcome="stale",upstream="` + r.Servers[slow].Addr + `"}`
		if breaker, stale := r.State(slow).Breaker, r.Metric(series); breaker != "closed" || stale != 0 {
			t.Errorf("the breaker is %s, and %d connections count as stale", breaker, stale)
		}
	})
}
