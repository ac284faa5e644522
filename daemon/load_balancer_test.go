package daemon_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAPassthroughListenerJudgesTheCallerThatALoadBalancerNames(t *testing.T) {
	t.Parallel()
	raw := config.DefaultListener("raw", "127.0.0.1:0", "prod")
	raw.Mode, raw.AllowedCIDRs, raw.ProxyProtocol = config.Passthrough, []string{"192.0.2.0/24"}, &config.ProxyProtocol{From: []string{"127.0.0.1/32"}}
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		raw.Cluster = cfg.Clusters[0].Name
		cfg.Listeners = append(cfg.Listeners, raw)
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.Servers[0].CAPEM)
	for caller, allowed := range map[string]bool{"192.0.2.7": true, "198.51.100.7": false} {
		c, err := net.Dial("tcp", r.Daemon.Addr("raw").String())
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(c, "PROXY TCP4 "+caller+" 10.0.0.1 1234 443\r\n")
		secure := tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})
		io.WriteString(secure, "GET /readyz HTTP/1.1\r\nHost: api\r\n\r\n")
		answer, err := http.ReadResponse(bufio.NewReader(secure), nil)
		if (err == nil) != allowed {
			t.Errorf("%s: %v, want an answer: %t", caller, err, allowed)
		}
		if c.Close(); err == nil {
			answer.Body.Close()
		}
	}
}
