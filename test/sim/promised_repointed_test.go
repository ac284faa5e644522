//go:build slow && !race

package sim

import (
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// listing is a server's EndpointSlice with the given servers, as a fault.
func listing(servers ...*apiServer) *incident.Fault {
	var listed []any
	for _, server := range servers {
		listed = append(listed, map[string]any{"addresses": []string{server.host.address.IP.String()}})
	}
	slice := map[string]any{"endpoints": listed, "ports": []any{map[string]any{"name": "https", "port": 6443}}}
	isLookup := func(r *http.Request) bool { return r.URL.RequestURI() == endpoints.Path }
	return faultIf(isLookup, func(http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			reply(w, http.StatusOK, map[string]any{"kind": "EndpointSliceList", "items": []any{slice}})
		})
	})
}

// discovering is a host with a passthrough listener, whose kubeconfig names server 0. That one lists itself and
// server 1. repoint edits the kubeconfig to name another server.
func discovering() (plan stagePlan, repoint func(s *stage, to *apiServer)) {
	var (
		named atomic.Pointer[apiServer]
		file  string
	)
	plan = withPassthrough(3)
	plan.before = func(s *stage) {
		named.Store(s.servers[0])
		file = s.path("kubeconfig")
		s.inject(listing(s.servers[:2]...), s.servers...)
	}
	addListener := plan.edit
	plan.edit = func(c *config.Configuration) {
		addListener(c)
		cluster := &c.Clusters[0]
		cluster.Servers = nil
		cluster.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Second}
		load := cluster.Connection.Load
		cluster.Connection.Files = func() []string { return []string{file} }
		cluster.Connection.Load = func() (*rest.Config, error) {
			kubeconfig, err := load()
			kubeconfig.Host = named.Load().url()
			return kubeconfig, err
		}
	}
	return plan, func(s *stage, to *apiServer) {
		named.Store(to)
		if err := os.WriteFile(file, []byte(strconv.Itoa(to.n)), 0o600); err != nil {
			s.t.Fatal(err)
		}
		s.within("the edit", s.await(func() bool { return s.stateAt(s.front, to) == "READY" }), 5*time.Second)
	}
}

// watchAtSecondServer returns a func that reports the end of a watch through a passthrough connection to server 1.
func (s *stage) watchAtSecondServer() (over func() bool) {
	s.t.Helper()
	drain := func(on bool) {
		if err := s.front.running().Drain(cluster, s.servers[0].host.address.String(), on); err != nil {
			s.t.Fatal(err)
		}
	}
	s.await(func() bool { return s.stateAt(s.front, s.servers[1]) == "READY" })
	drain(true)
	defer drain(false)
	server, over := s.watchThroughPassthrough()
	if server != s.servers[1] {
		s.t.Fatalf("the connection leads to %s", server.name)
	}
	return over
}

func TestPromisedConnectionsLeaveTheServersThatAKubeconfigNoLongerLeadsTo(t *testing.T) {
	plan, repoint := discovering()
	onStage(t, plan, func(s *stage) {
		over := s.watchAtSecondServer()
		s.inject(listing(s.servers[2]), s.servers[2])
		repoint(s, s.servers[2])
		s.within("the reset", s.await(over), 6*time.Second) // gracePeriod is 5 s
	})
}

func TestPromisedConnectionsKeepTheirFailoverBehindANewLoadBalancer(t *testing.T) {
	plan, repoint := discovering()
	onStage(t, plan, func(s *stage) {
		over := s.watchAtSecondServer()
		repoint(s, s.servers[2])
		time.Sleep(time.Minute)
		s.staysOpen(over)
		s.setEtcdLoss(probesFail, s.servers[1])
		s.within("the reset", s.await(over), 7*time.Second)
		s.setEtcdLoss(hasEtcd, s.servers[1])
	})
}

// A server whose handlers hang stops renewing its endpoint, and then cannot be verified again.
func TestPromisedConnectionsLeaveAHangingServerThatIsUnlisted(t *testing.T) {
	for name, c := range map[string]struct {
		wrap  func(http.Handler) http.Handler
		reset bool
	}{
		"it hangs":     {incident.Delay(time.Hour), true},
		"it queues":    {incident.Queue(time.Hour), false},
		"it throttles": {incident.Status(429, 1), false},
	} {
		t.Run(name, func(t *testing.T) {
			plan, _ := discovering()
			onStage(t, plan, func(s *stage) {
				over := s.watchAtSecondServer()
				time.Sleep(15 * time.Second)
				s.inject(apiFault(c.wrap), s.servers[1])
				s.inject(listing(s.servers[0]), s.servers[0])
				took := s.await(over)
				if u := s.statusAt(s.front, s.servers[1]); !u.Unlisted || u.State != "DOWN" {
					s.t.Errorf("the server is %+v, want it unlisted and DOWN", u)
				}
				if c.reset {
					s.within("the reset", took, 35*time.Second)
				} else {
					s.staysOpen(over)
				}
			})
		})
	}
}
