//go:build slow && !race

package sim

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// inject gives servers a fault, or repairs them if it is nil.
func (s *stage) inject(f *incident.Fault, servers ...*apiServer) {
	for _, server := range servers {
		server.injector.Fault.Store(f)
		server.injector.Served.Store(0)
		s.net.crash(server.host, f != nil && f.Extent == incident.Connections)
	}
}

func (s *stage) incidentClient(verb string) *incident.Client {
	c := &incident.Client{HTTP: s.http, URL: s.front.url(), Verb: verb}
	if s.front.owner == "" {
		c.Token = tokenOf(clientName(0))
	}
	return c
}

// usedFirst returns all servers, beginning with one that the client uses.
func (s *stage) usedFirst() []*apiServer {
	n := s.serverOn(s.expect(stageList, http.StatusOK, time.Second).way()).n
	return slices.Concat(s.servers[n:], s.servers[:n])
}

func isHealthy(u admin.UpstreamStatus) bool {
	return u.State == "READY" && u.Breaker == "closed" && u.Failing == nil
}

// wantHealthy checks that neither the status nor the log has anything against the servers.
func (s *stage) wantHealthy(servers ...*apiServer) {
	s.t.Helper()
	for _, server := range servers {
		if u := s.statusAt(s.front, server); !isHealthy(u) || u.LastError != "" || len(s.openings(server)) > 0 {
			s.t.Fatalf("at %v, a working server is %+v, with the openings %v", s.now(), u, s.openings(server))
		}
	}
}

// openings returns the lines that the daemons have logged about a server's open breaker.
func (s *stage) openings(server *apiServer) []observer.LoggedEntry {
	return s.logs.FilterMessage("circuit breaker is open").FilterField(zap.String("upstream", server.host.address.String())).All()
}

// failedTest reports whether a test read has ever opened a server's breaker.
func (s *stage) failedTest(server *apiServer) bool {
	return slices.ContainsFunc(s.openings(server), func(line observer.LoggedEntry) bool {
		cause, _ := line.ContextMap()["cause"].(string)
		return strings.Contains(cause, "test read")
	})
}

func (s *stage) setEtcdLoss(loss etcdLoss, servers ...*apiServer) {
	for _, server := range servers {
		server.etcdLoss.Store(loss)
	}
}

// metricsShowHealthy reports whether the gauges that the alerts read have nothing against a server.
func (s *stage) metricsShowHealthy(server *apiServer) bool {
	// The admin server needs a real socket, which would stop the simulated clock.
	field := reflect.ValueOf(s.front.running()).Elem().FieldByName("metrics")
	metrics := reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Interface().(*admin.Metrics)
	scraped := httptest.NewRecorder()
	promhttp.HandlerFor(metrics.Registry(), promhttp.HandlerOpts{}).ServeHTTP(scraped, httptest.NewRequest(http.MethodGet, "/", nil))
	name := s.front.running().Status().Clusters[0].Name
	has := func(sample string) bool {
		return strings.Contains(scraped.Body.String(), fmt.Sprintf(sample, name, server.host.address))
	}
	return has(`kuberelay_upstream_state{cluster=%q,state="READY",upstream=%q} 1`) &&
		has(`kuberelay_breaker_state{cluster=%q,state="closed",upstream=%q} 1`) &&
		has(`kuberelay_upstream_failing{cluster=%q,upstream=%q} 0`)
}
