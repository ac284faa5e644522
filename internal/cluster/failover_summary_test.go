package cluster

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestTheLogTheStatusAndA503SayWhetherThereIsFailover(t *testing.T) {
	for want, prepare := range map[string]func(all []*fakeapi.Server){
		"failover between 2 API servers": func([]*fakeapi.Server) {},
		"list on endpointslices": func(all []*fakeapi.Server) {
			all[0].Handle(endpointSlices, fakeapi.Text(403, ""))
		},
		"--tls-server-name=":   func(all []*fakeapi.Server) { all[1].SetCertificate(fakeapi.OnlyServiceName) },
		"1 of 2 API servers":   func(all []*fakeapi.Server) { all[1].Down() },
		"lists one API server": func(all []*fakeapi.Server) { all[0].SetEndpoints(all[1].Addr) },
	} {
		testnet.Run(t, want, func(t *testing.T) {
			all := nodes(t, fakeapi.GoodCertificate)
			prepare(all)
			c := run(t, all[:1], discovers, frequentProbes, func(o *Options) { o.Personal = true })
			c.await("the line", func() bool { return c.logs.FilterMessageSnippet(want).Len() > 0 })
			if got := c.readStatus().Failover; !strings.Contains(got, want) {
				t.Errorf("the status says %q", got)
			}
			all[0].Down()
			c.awaitState(all[0].Addr, "DOWN")
			if why := c.Outage(nil).States; strings.Contains(why, want) == strings.HasPrefix(want, "failover") {
				t.Errorf("a 503 says %q, want a hint only if there was no failover", why)
			}
			if lines := c.logs.FilterMessageSnippet("failover").All(); len(lines) != 1 {
				t.Errorf("want one line: %v", lines)
			}
		})
	}
}

func TestTheLogWarnsOfAnEgressProxyThatRefusesTheDiscoveredServers(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for _, scheme := range []string{"http", "socks5"} {
			s := fakeapi.New(t, fakeapi.Options{})
			s.SetEndpoints("127.0.0.1:1", "127.0.0.1:2")
			proxy := fakeapi.NewEgressProxy(t, scheme)
			c := build(t, func() (*rest.Config, error) {
				return &rest.Config{Host: s.URL, CAData: s.CAPEM, Proxy: proxy.Except(s.Addr)}, nil
			}, discovers, frequentProbes)
			c.Start(t.Context())
			c.await("the warning", func() bool {
				return c.logs.FilterLevelExact(zap.WarnLevel).FilterMessageSnippet("add 127.0.0.1 to NO_PROXY").Len() > 0
			})
			if u := c.upstream("127.0.0.1:1"); u.Cause != string(cause.Private) {
				t.Errorf("%s: the cause is %s, which is a problem in the status", scheme, u.Cause)
			}
		}
	})
}
