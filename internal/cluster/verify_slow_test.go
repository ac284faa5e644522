package cluster

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// In an overloaded cluster, every probe times out. kubectl proxy would still send its requests, so
// verification must still be possible.
func TestServersWhoseProbesTimeOutCanBeVerified(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all, frequentProbes, func(o *Options) { o.Config.HealthCheck.Timeout = 300 * time.Millisecond })
		for _, s := range all {
			c.awaitState(s.Addr, "READY")
		}
		for _, s := range all {
			for _, path := range []string{"/readyz", "/livez", "/livez/ping"} {
				s.Handle(path, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
			}
		}
		for _, s := range all {
			c.awaitState(s.Addr, "DEGRADED")
		}
		for _, s := range all {
			c.member(s.Addr).record.Invalidate(time.Now()) // as when a load balancer closes the probes' connection
		}
		c.await("a server gets a request", func() bool { return c.write(all[0].Addr) == nil || c.write(all[1].Addr) == nil })
	})
}
