package forward_test

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// Creates are sent before the health checks notice a stopped server. Each must reach the other server
// exactly once.
func TestARefusedWriteGoesToAnotherServerOnce(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 3))
		r.Handle("POST /api/v1/pods", fakeapi.Text(201, "made"))
		bound := r.Bound()
		r.Servers[bound].Down()
		got := r.Do("POST", "/api/v1/pods", "{}")
		if got.Code != 201 || r.Received("POST /api/v1/pods") != 1 {
			t.Fatalf("response %+v, %d creates received, want 201 and 1", got, r.Received("POST /api/v1/pods"))
		}
		r.AwaitState(bound, "DOWN")
		r.Servers[bound].Up()
		r.AwaitState(bound, "READY")
		if w := r.State(bound).Weight; w >= 1 {
			t.Errorf("weight %v right after DOWN → READY, want slow start", w)
		}
	})
}

// A server freezes with requests in flight. Reads are retried at another server, and creates fail as
// "may have been processed".
func TestHungServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]fakeapi.Fault{"frozen": fakeapi.Freeze, "one-way loss": fakeapi.Mute} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 3))
			r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
			r.Handle("POST /api/v1/pods", fakeapi.Text(201, "made"))
			bound := r.Bound()
			watch := r.Servers[bound].Watch("/api/v1/nodes", nil)
			resp, lines := r.Watch(t.Context(), "/api/v1/nodes?watch=true")
			watch.Await(1)
			r.Servers[bound].SetFault(fault)
			defer r.Servers[bound].SetFault(fakeapi.NoFault)

			var requests sync.WaitGroup
			var mu sync.Mutex
			var slowest time.Duration
			for range 20 {
				requests.Go(func() {
					begun := time.Now()
					got := r.Do("GET", "/api/v1/pods?resourceVersion=0", "")
					mu.Lock()
					defer mu.Unlock()
					slowest = max(slowest, time.Since(begun))
					if got.Code != 200 {
						t.Errorf("read: %+v", got)
					}
				})
			}
			create := make(chan testdaemon.Reply, 1)
			go func() { create <- r.Do("POST", "/api/v1/pods", "{}") }()
			requests.Wait()
			t.Logf("the slowest read took %v", slowest)
			if got := <-create; got.Code != 201 &&
				(got.Code != 504 && got.Code != 502 || got.Header.Get("Retry-After") != "") {
				t.Errorf("create: %+v, want 201 from another server or 504 without Retry-After", got)
			}
			r.AwaitState(bound, "DOWN")
			if line, err := lines.ReadString('\n'); err == nil {
				t.Errorf("the watch on the hung server goes on with %q", line)
			}
			resp.Body.Close()
		})
	}
}

// TestHungHandshakeIsRetriedForEveryVerb lets new connections hang before TLS
// is up: nothing was sent, so a create may go elsewhere.
func TestHungHandshakeIsRetriedForEveryVerb(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, withoutHTTP2(t, 2), testdaemon.RareProbes)
		r.Handle("POST /api/v1/pods", fakeapi.Text(201, "made"))
		bound := r.Bound()
		r.Servers[bound].SetFault(fakeapi.HangHandshake)
		r.Servers[bound].CutConnections()
		got := r.Do("POST", "/api/v1/pods", "{}")
		if got.Code != 201 || r.Received("POST /api/v1/pods") != 1 {
			t.Errorf("response %+v, %d creates received, want 201 and 1", got, r.Received("POST /api/v1/pods"))
		}
	})
}

// The server closes idle connections just as a request is sent.
func TestKeepAliveRace(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.RareProbes)
		r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
		bound := r.Bound()
		for range 5 {
			if n := r.Servers[bound].CloseIdleOnNextByte(); n == 0 {
				t.Fatal("no idle connection to close")
			}
			if got := r.Do("GET", "/api/v1/pods?resourceVersion=0", ""); got.Code != 200 {
				t.Errorf("read: %+v", got)
			}
			if got := r.Do("GET", "/api/v1/pods?resourceVersion=0", ""); got.Code != 200 {
				t.Errorf("read: %+v", got)
			}
		}
		if s := r.State(bound); s.Breaker != "closed" || s.State != "READY" {
			t.Errorf("a race on idle connections is nobody's fault: %+v", s)
		}
	})
}

// While every server is DOWN, a request is held, and then gets a Status with Retry-After.
func TestARequestIsHeldAndThenRefusedWhileAllServersAreDown(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		for _, s := range r.Servers {
			s.Down()
		}
		begun := time.Now()
		got := r.Do("POST", "/api/v1/pods", "{}")
		if held := time.Since(begun); held < time.Second {
			t.Errorf("answered after %v, want it held for 2 s", held)
		}
		var status metav1.Status
		if err := json.Unmarshal([]byte(got.Body), &status); err != nil {
			t.Fatalf("no Status: %v: %s", err, got.Body)
		}
		if got.Code != 503 || got.Header.Get("Retry-After") != "1" || got.Header.Get("Content-Type") != "application/json" ||
			status.Kind != "Status" || status.Code != 503 || status.Reason != metav1.StatusReasonServiceUnavailable ||
			status.Details == nil || status.Details.RetryAfterSeconds != 1 || len(status.Details.Causes) == 0 {
			t.Errorf("response %d %v %+v, want a 503 Status with Retry-After: 1", got.Code, got.Header, status)
		}
	})
}

// TestHeldRequestIsMadeWhenAServerIsBack holds a create while every server is
// DOWN, and then starts one of them.
func TestHeldRequestIsMadeWhenAServerIsBack(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.QuickProbes, func(cfg *config.Configuration) {
			cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
		})
		r.Handle("POST /api/v1/pods", fakeapi.Text(201, "made"))
		for i, s := range r.Servers {
			s.Down()
			r.AwaitState(i, "DOWN")
		}
		held := make(chan testdaemon.Reply, 1)
		go func() { held <- r.Do("POST", "/api/v1/pods", "{}") }()
		r.AwaitInFlight(1)
		r.Servers[0].Up()
		if got := <-held; got.Code != 201 || r.Received("POST /api/v1/pods") != 1 {
			t.Errorf("a held create: %+v, received %d times, want it made once", got, r.Received("POST /api/v1/pods"))
		}
	})
}

// If no server was ever READY, a request fails at once with the reason. It gets no Retry-After if
// waiting cannot help.
func TestARequestIsNotHeldIfNoServerWasEverReady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spoil      func(*fakeapi.Server)
		why        string
		retryAfter string
	}{
		"refused":     {(*fakeapi.Server).Down, "DOWN (connection refused)", "1"},
		"certificate": {func(s *fakeapi.Server) { s.SetCertificate(fakeapi.OtherCA) }, "MISCONFIGURED (certificate", ""},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := fakeapi.New(t, fakeapi.Options{})
			c.spoil(s)
			r := testdaemon.Start(t, nil, func(cfg *config.Configuration) {
				*cfg = *testdaemon.Configuration([]*fakeapi.Server{s})
				cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
			})
			r.Servers = []*fakeapi.Server{s}
			r.AwaitState(0, strings.Fields(c.why)[0])
			begun := time.Now()
			got := r.Do("GET", "/api/v1/pods", "")
			if took := time.Since(begun); took > 30*time.Second {
				t.Errorf("answered after %v, want no wait", took)
			}
			if got.Code != 503 || !strings.Contains(got.Body, c.why) || got.Header.Get("Retry-After") != c.retryAfter {
				t.Errorf("response %d, Retry-After %q, %s; want 503, %q and %q in it", got.Code,
					got.Header.Get("Retry-After"), got.Body, c.retryAfter, c.why)
			}
		})
	}
}

// Every server fails /readyz but still serves requests, as when etcd is in trouble.
func TestDegradedServersAreUsedIfNoneIsReady(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.QuickProbes)
		r.Handle("GET /api/v1/pods", fakeapi.Text(200, "from the cache"))
		for _, s := range r.Servers {
			s.FailReadyz("etcd", "etcd-readiness")
			s.FailLivez("etcd")
		}
		for i := range r.Servers {
			r.AwaitState(i, "DEGRADED")
		}
		for range 50 {
			if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 200 {
				t.Fatalf("read: %+v", got)
			}
		}
	})
}

// TestAServerWithABadCertificateGetsNoRequest shows certificates that must not be accepted.
func TestAServerWithABadCertificateGetsNoRequest(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]fakeapi.Certificate{
		"other CA": fakeapi.OtherCA, "wrong name": fakeapi.WrongName, "expired": fakeapi.Expired,
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
			bound := r.Bound()
			r.Servers[bound].SetCertificate(kind)
			_, lastGood := r.Servers[bound].Connections()
			r.Servers[bound].CutConnections()
			for range 10 {
				if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 200 {
					t.Errorf("read: %+v", got)
				}
			}
			r.AwaitState(bound, "MISCONFIGURED")
			for _, q := range r.Servers[bound].Requests() {
				if q.Conn > lastGood {
					t.Errorf("%s reached the server with the bad certificate", q.Target)
				}
			}
			if reason := r.State(bound).Reason; !strings.Contains(reason, "certificate") {
				t.Errorf("reason %q, want it to name the certificate", reason)
			}
			if r.Logs.FilterMessage("API server is MISCONFIGURED").Len() != 1 {
				t.Error("not one log line for the change of state")
			}
		})
	}
}

// The other cluster's server is down when kuberelay starts.
func TestServerOfAnotherClusterIsMisconfiguredLater(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		mine := fakeapi.New(t, fakeapi.Options{CA: ca, UID: "mine"})
		other := fakeapi.New(t, fakeapi.Options{CA: ca, UID: "other"})
		other.Down()
		r := testdaemon.Start(t, []*fakeapi.Server{mine}, testdaemon.QuickProbes, func(cfg *config.Configuration) {
			cfg.Clusters[0].Servers = []string{other.URL}
		})
		r.Servers = append(r.Servers, other)
		r.AwaitState(1, "DOWN")
		other.Up()
		r.AwaitState(1, "MISCONFIGURED")
		mine.Down()
		r.AwaitState(0, "DOWN")
		other.Handle("GET /api/v1/pods", fakeapi.Text(200, "of another cluster"))
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 503 {
			t.Errorf("response %+v, want 503 rather than another cluster's", got)
		}
	})
}
