//go:build slow

package daemon_test

import (
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const created = "POST /api/v1/namespaces/d/pods"

// writer is a fake API server with slow writes, so that many are in flight when it dies.
type writer struct {
	*fakeapi.Server
	held, answered atomic.Int64
	doomed         atomic.Bool   // the server holds its writes until it dies
	failOne        chan struct{} // the held write that receives from it is reset
}

func newWriter(t *testing.T) *writer {
	w := &writer{Server: fakeapi.New(t, fakeapi.Options{Plain: true}), failOne: make(chan struct{})}
	w.Handle(created, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if w.doomed.Load() {
			w.held.Add(1)
			defer w.held.Add(-1)
			select {
			case <-w.failOne:
				fakeapi.RST().ServeHTTP(rw, r)
			case <-r.Context().Done():
			}
			return
		}
		select {
		case <-time.After(200 * time.Millisecond):
			// A reset on a reused connection does not count as the server's failure.
			rw.Header().Set("Connection", "close")
			rw.WriteHeader(http.StatusCreated)
			w.answered.Add(1)
		case <-r.Context().Done():
		}
	}))
	return w
}

// dialPatiently ignores deadlines. On a busy machine, a dial that is late would open a breaker.
func dialPatiently(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(context.WithoutCancel(ctx), network, address)
}

// shown returns an API server's status from the admin server, which must always answer.
func shown(r *testdaemon.Relay, id string) admin.UpstreamStatus {
	r.T.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + r.Daemon.AdminAddr().String() + "/api/v1/status")
	if err != nil {
		r.T.Fatalf("the status does not answer: %v", err)
	}
	defer resp.Body.Close()
	var s admin.Status
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		r.T.Fatalf("the status is not readable: %v", err)
	}
	for _, u := range s.Clusters[0].Upstreams {
		if u.ID == id {
			return u
		}
	}
	r.T.Fatalf("%s is not in the status", id)
	return admin.UpstreamStatus{}
}

// TestServersComeBackUnderLoad kills API servers under 80 clients that write, and
// starts them again: each must be used again, and nothing may deadlock. With
// KUBERELAY_E2E_LONG it does so for some minutes, with pauses of up to 8 s.
func TestServersComeBackUnderLoad(t *testing.T) {
	rounds, pause := 3, time.Duration(0)
	if os.Getenv("KUBERELAY_E2E_LONG") != "" {
		rounds, pause = 30, 8*time.Second
	}
	writers := []*writer{newWriter(t), newWriter(t), newWriter(t)}
	servers := []*fakeapi.Server{writers[0].Server, writers[1].Server, writers[2].Server}
	r := testdaemon.StartWith(t, servers, daemon.Options{Dial: dialPatiently}, func(cfg *config.Configuration) {
		c := &cfg.Clusters[0]
		c.Connection.Load = func() (*rest.Config, error) { return &rest.Config{Host: writers[0].URL}, nil }
		c.Balancer.Policy = balancer.PolicyRoundRobin
		// One failure opens a breaker, and only the server's return closes it.
		c.Balancer.Breaker.ConsecutiveFailures = 1
		c.Balancer.Breaker.OpenFor, c.Balancer.Breaker.MaxOpenFor = time.Hour, time.Hour
		c.Balancer.SlowStart = 0
	})

	var clients sync.WaitGroup
	var broken atomic.Int64
	stop := make(chan struct{})
	end := sync.OnceFunc(func() { close(stop); clients.Wait() })
	defer end()
	for range 80 {
		clients.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				resp, err := r.Client.Post(r.URL+"/api/v1/namespaces/d/pods", "application/json", strings.NewReader("{}"))
				if err != nil {
					broken.Add(1)
					return
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
			}
		})
	}

	for round := range rounds {
		victim := writers[round%len(writers)]
		opened := func() (n int) {
			for _, e := range r.Logs.FilterMessage("circuit breaker is open").All() {
				if e.ContextMap()["upstream"] == victim.Addr {
					n++
				}
			}
			return n
		}
		before := opened()
		victim.doomed.Store(true)
		r.Await("ten writes in flight", func() bool { return victim.held.Load() >= 10 })
		// The breaker opens before the server dies. Otherwise a probe could take the server
		// out before any request has failed in a way that the breaker counts.
		r.Await("an open breaker", func() bool {
			select {
			case victim.failOne <- struct{}{}:
			default:
			}
			return opened() > before
		})
		victim.Down()
		r.Await("DOWN", func() bool { return shown(r, victim.Addr).State == "DOWN" })
		if pause > 0 {
			<-time.After(rand.N(pause))
		}
		victim.doomed.Store(false)
		victim.Up()
		r.Await("READY again", func() bool { return shown(r, victim.Addr).State == "READY" })
		answered := victim.answered.Load()
		r.Await("used again", func() bool { return victim.answered.Load() > answered })
	}
	end()
	if n := broken.Load(); n > 0 {
		t.Errorf("%d clients got no answer", n)
	}
}
