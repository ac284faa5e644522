//go:build slow

package passthrough_test

import (
	"net/http"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
)

func TestNoConnectionGoesToAListenerOfTheSameCluster(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 1, func(c *config.Configuration) {
		endpoint := config.DefaultListener("endpoint", "127.0.0.1:0", "test")
		endpoint.Mode = config.Passthrough
		c.Listeners, c.Clusters[0].Balancer.Policy = append(c.Listeners, endpoint), balancer.PolicyRoundRobin
	})
	own := strings.Replace(h.Daemon.Addr("endpoint").String(), "127.0.0.1", "localhost", 1)
	h.reload(func(c *config.Configuration) { c.Clusters[0].Servers = []string{"https://" + own} })
	h.Await("a probe through the listener", func() bool {
		all := h.Daemon.Status().Clusters[0].Upstreams
		return len(all) == 2 && all[1].State == "READY"
	})
	const connections = 4
	for range connections {
		h.through(own)
	}
	h.Await("the access log", func() bool { return h.Logs.FilterField(zap.String("target", own)).Len() == connections })
	if n := h.Logs.FilterMessage("connection").FilterField(zap.String("upstream", own)).Len(); n > 0 {
		t.Errorf("%d connections went to the listener", n)
	}
	h.Servers[0].Down()
	if _, code := h.ask(connect(own)); code != http.StatusServiceUnavailable {
		t.Errorf("without the API server: %d, want 503", code)
	}
}
