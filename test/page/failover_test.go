//go:build page

package page

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestThePageSaysThatABreakerHasEndedFailover(t *testing.T) {
	s := calm()
	c := &s.Clusters[0]
	c.Upstreams = c.Upstreams[:2]
	c.Upstreams[0].Breaker = "open"
	c.HasFailover, c.FailoverLost = new(false), new(true)
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	for selector, want := range map[string]string{
		"#verdict":     "1 of 2 API servers ready, the cluster is served, but has lost failover",
		"#clusters h2": "failover lost",
		"#clusters tbody tr:nth-child(1) td:nth-child(2) .warn": "READY",
	} {
		if got := p.text(selector); !strings.Contains(got, want) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	p.screenshot("failover-lost")
}

func TestAPrivateAddressIsNoProblemOnThePage(t *testing.T) {
	s := calm()
	c := &s.Clusters[0]
	c.Upstreams = []admin.UpstreamStatus{c.Upstreams[0], {ID: "10.0.0.1:443", State: "DOWN", Cause: "private", Breaker: "closed"}}
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	if got := p.text("#clusters tbody tr:nth-child(2)"); !strings.Contains(got, "private") || strings.Contains(got, "DOWN") || strings.Contains(got, "unreachable") {
		t.Errorf("the address is shown as %q", got)
	}
	p.screenshot("private")
}
