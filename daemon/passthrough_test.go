//go:build slow

package daemon_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/firewall"
)

func TestPassthroughGoesThroughAPeer(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	raw := config.DefaultListener("raw", "127.0.0.1:0", "prod")
	raw.Mode = config.Passthrough
	a := h.start("a", firewall.Refuse, func(cfg *config.Configuration) { cfg.Listeners = append(cfg.Listeners, raw) })
	h.start("b", firewall.Open)
	h.eventually("a goes through b", a.Relay, reaches("b"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(h.servers[0].CAPEM)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	defer transport.CloseIdleConnections()
	a.Client, a.URL = &http.Client{Transport: transport}, "https://"+a.Daemon.Addr("raw").String()
	if got := a.Do(http.MethodGet, "/readyz", ""); got.Code != http.StatusOK {
		t.Fatalf("got %d %q, %v", got.Code, got.Body, got.Err)
	}
	h.eventually("the connection is at a route through b", a.Relay, streamsThrough("b"))
}
