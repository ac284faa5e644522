//go:build slow

package daemon_test

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// slow answers nothing, not even probes, until a gate opens.
type slow struct{ gate atomic.Pointer[chan struct{}] }

func (s *slow) close() (open func()) {
	gate := make(chan struct{})
	s.gate.Store(&gate)
	return sync.OnceFunc(func() { s.gate.Store(nil); close(gate) })
}

func (s *slow) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if gate := s.gate.Load(); gate != nil {
		select {
		case <-*gate:
		case <-r.Context().Done():
			return
		}
	}
	if r.URL.Path == "/api/v1/namespaces/kube-system" {
		fakeapi.Text(http.StatusOK, `{"metadata":{"name":"kube-system","uid":"fakeapi"}}`).ServeHTTP(w, r)
		return
	}
	code := http.StatusOK
	if r.Method == http.MethodPost {
		code = http.StatusCreated
	}
	fakeapi.Text(code, "fine").ServeHTTP(w, r)
}

// quickProbes finds a server that does not answer within a second.
func quickProbes(cfg *config.Configuration) {
	cfg.Clusters[0].HealthCheck.Interval, cfg.Clusters[0].HealthCheck.Timeout = 200*time.Millisecond, 250*time.Millisecond
	// On a busy machine, a probe may not even connect in that time, which is a reason for DOWN.
	cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
}

// TestSlowAPIServersStayInUse has all API servers take longer than their probes wait.
// Clients get their answers late, and no errors.
func TestSlowAPIServersStayInUse(t *testing.T) {
	// Not parallel: probes have to connect within a second.
	r := testdaemon.Start(t, testdaemon.Servers(t, 3), quickProbes, testdaemon.NoticeHungServers)
	var all slow
	r.Handle("/*", &all)
	open := all.close()
	defer open()

	var clients sync.WaitGroup
	for i := range 12 {
		clients.Go(func() {
			for range 2 { // the second one while the servers recover
				if i%2 == 0 {
					if got := r.Do("GET", "/api/v1/pods", ""); got.Code != http.StatusOK {
						t.Errorf("read: %+v", got)
					}
				} else if got := r.Do("POST", "/api/v1/namespaces/default/pods", "{}"); got.Code != http.StatusCreated {
					t.Errorf("create: %+v", got)
				}
			}
		})
	}
	for i := range r.Servers {
		r.Await("the server is DEGRADED as a last resort", func() bool {
			s := r.State(i)
			return s.State == "DEGRADED" && strings.Contains(s.Reason, "in time; no other server is better")
		})
	}
	r.Await("the cluster is ready", func() bool { return r.Daemon.Status().Clusters[0].Ready })
	open()
	clients.Wait()
	for i := range r.Servers {
		r.AwaitState(i, "READY")
	}
	down := r.Logs.FilterMessage("API server is DOWN")
	unconnected := down.FilterField(zap.String("reason", "no TCP connection in time")).Len() // see quickProbes
	if down.Len() > unconnected {
		t.Errorf("an API server that accepts connections was DOWN: %v", down.All())
	}
	if n := r.Logs.FilterMessage("all API servers are slow; still sending traffic").Len(); n < 1 || n > 1+unconnected {
		t.Errorf("%d log lines say that all API servers are slow, want 1", n)
	}
}

// TestAHungLastResortIsLeft has reads wait for the only API server that accepts
// connections, until another one is back.
func TestAHungLastResortIsLeft(t *testing.T) {
	// Not parallel: probes have to pass within 250 ms.
	r := testdaemon.Start(t, testdaemon.Servers(t, 2), quickProbes)
	r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
	r.Servers[1].Down()
	r.AwaitState(1, "DOWN")
	r.Servers[0].SetFault(fakeapi.Freeze)
	defer r.Servers[0].SetFault(fakeapi.NoFault)
	r.AwaitState(0, "DEGRADED")
	answer := make(chan testdaemon.Reply, 1)
	go func() { answer <- r.Do("GET", "/api/v1/pods", "") }()
	r.AwaitInFlight(1)
	r.Servers[1].Up()
	if got := <-answer; got.Code != http.StatusOK {
		t.Errorf("read: %+v", got)
	}
	r.AwaitState(0, "DOWN")
}
