package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	protocol "github.com/kuberelay/kuberelay/internal/kube/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/relay"
)

// proxyTo starts a proxy at an address, whose server is at another.
func proxyTo(t *testing.T, address, server string) *relay.Relay {
	return relay.Start(t, nil, func(cfg *config.Configuration) {
		*cfg = *relay.Configuration(relay.Servers(t, 1))
		cfg.Listeners[0].Address = address
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) { return &rest.Config{Host: "http://" + server}, nil }
	})
}

func TestAProxyThatLeadsToItselfSaysSo(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T, a, b string) *relay.Relay{
		"directly":               func(t *testing.T, a, _ string) *relay.Relay { return proxyTo(t, a, a) },
		"through a second proxy": func(t *testing.T, a, b string) *relay.Relay { proxyTo(t, b, a); return proxyTo(t, a, b) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, port.Reserve(t), port.Reserve(t))
			r.Await("the reason in the answer", func() bool {
				got := r.Do(http.MethodDelete, relay.Pods+"/p", "")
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
	for name, r := range map[string]*relay.Relay{"single": relay.Start(t, relay.Servers(t, 1)), "shared": host.Relay} {
		r.Handle(relay.Pods+"/p", fakeapi.Text(200, "{}"))
		const bearer = "Bearer " + relay.AliceToken
		r.Do(http.MethodGet, relay.Pods+"/p", "", "Authorization", bearer, relay.MarkHeader, "first")
		via := r.One("first").Header.Get(protocol.ViaHeader)
		for _, accept := range []string{"*/*", protocol.Accept} {
			got := r.Do(http.MethodGet, relay.Pods+"/p", "", "Authorization", bearer, relay.MarkHeader, "again", protocol.ViaHeader, via, "Accept", accept)
			if got.Code != http.StatusLoopDetected || !strings.Contains(got.Body, protocol.LoopMessage) || len(r.Seen("again")) != 0 {
				t.Errorf("%s listener, Accept %s: %d %s", name, accept, got.Code, got.Body)
			}
		}
		r.AwaitMetric(`kuberelay_denied_total{reason="loop"}`, "2")
	}
}
