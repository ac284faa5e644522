package doctor

import (
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAnEgressProxysFailureIsNotBlamedOnTheServer(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	working := fakeapi.NewEgressProxy(t, "http")
	if f := first(t, examine(t, served(s, via(working.URL.String()))), "readyz"); f.Verdict != OK {
		t.Errorf("through a working proxy: %+v", f)
	}
	s.Down()
	for advice, proxy := range map[string]*fakeapi.EgressProxy{
		"the proxy's CA":  fakeapi.NewEgressProxy(t, "https", "127.0.0.1"),
		"the proxy's log": working,
	} {
		f := first(t, examine(t, served(s, via(proxy.URL.String()))), "egress-proxy")
		if f.Verdict != Failed || !strings.Contains(f.Text, proxy.URL.Host) || !strings.Contains(f.Do, advice) {
			t.Errorf("%+v, want a failure that points to %s", f, advice)
		}
	}
}

func TestAnEgressProxyThatRefusesTheDiscoveredServersIsAWarning(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.SetEndpoints("127.0.0.1:1", "127.0.0.1:2")
	proxy := fakeapi.NewEgressProxy(t, "http")
	found := examine(t, served(s, func(c *rest.Config) { c.Proxy = proxy.Except(s.Addr) }))
	if f := first(t, found, "failover"); f.Verdict != Warning || !strings.Contains(f.Do, "add 127.0.0.1 to NO_PROXY") {
		t.Errorf("%+v, want a warning about NO_PROXY", f)
	}
}
