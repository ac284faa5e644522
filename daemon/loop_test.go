package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// proxyTo starts a proxy at an address, whose server is at another.
func proxyTo(t *testing.T, address, server string) *testdaemon.Relay {
	return testdaemon.Start(t, nil, func(cfg *config.Configuration) {
		*cfg = *testdaemon.Configuration(testdaemon.Servers(t, 1))
		cfg.Listeners[0].Address = address
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) { return &rest.Config{Host: "http://" + server}, nil }
	})
}

func TestAProxyThatLeadsToItselfSaysSo(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T, a, b string) *testdaemon.Relay{
		"directly":               func(t *testing.T, a, _ string) *testdaemon.Relay { return proxyTo(t, a, a) },
		"through a second proxy": func(t *testing.T, a, b string) *testdaemon.Relay { proxyTo(t, b, a); return proxyTo(t, a, b) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, port.Reserve(t), port.Reserve(t))
			r.Await("the reason in the answer", func() bool {
				got := r.Do(http.MethodDelete, testdaemon.Pods+"/p", "")
				return got.Code >= 500 && strings.Contains(got.Body, protocol.LoopMessage)
			})
		})
	}
}

// The test plays a server that sends a request back to the listener that it came from.
func TestARequestThatComesBackEnds(t *testing.T) {
	t.Parallel()
	s := newService(t)
	host := s.host("a")
	for name, r := range map[string]*testdaemon.Relay{"single": testdaemon.Start(t, testdaemon.Servers(t, 1)), "shared": host.Relay} {
		r.Handle(testdaemon.Pods+"/p", fakeapi.Text(200, "{}"))
		const bearer = "Bearer " + testdaemon.AliceToken
		r.Do(http.MethodGet, testdaemon.Pods+"/p", "", "Authorization", bearer, testdaemon.MarkHeader, "first")
		via := r.One("first").Header.Get(protocol.ViaHeader)
		for _, accept := range []string{"*/*", protocol.Accept} {
			got := r.Do(http.MethodGet, testdaemon.Pods+"/p", "", "Authorization", bearer, testdaemon.MarkHeader, "again", protocol.ViaHeader, via, "Accept", accept)
			if got.Code != http.StatusLoopDetected || !strings.Contains(got.Body, protocol.LoopMessage) || len(r.Seen("again")) != 0 {
				t.Errorf("%s listener, Accept %s: %d %s", name, accept, got.Code, got.Body)
			}
		}
		r.AwaitMetric(`kuberelay_denied_total{reason="loop"}`, "2")
	}
}
