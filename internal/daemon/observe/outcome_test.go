package observe

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy"
)

func TestOutcomesBlameTheRightParty(t *testing.T) {
	of := func(subresource string, code int) proxy.Record {
		r := proxy.Record{Code: code}
		r.Target.Subresource = subresource
		return r
	}
	for want, records := range map[admin.RequestOutcome][]proxy.Record{
		admin.RequestServed:          {{Code: 200}, {Code: 404}, of("proxy", 500), of("eviction", 429)},
		admin.RequestClusterFailed:   {{Code: 500}, {Code: 429}, {Duration: time.Minute}},
		admin.RequestKuberelayFailed: {{Code: 403, Refused: proxy.RefusedCredential}, {Code: 503, Refused: proxy.RefusedAudit}},
		admin.RequestRefused:         {{Code: 403}, {Code: 403, Refused: proxy.RefusedPolicy}, {}},
	} {
		for _, r := range records {
			if got := outcomeOf(&r); got != want {
				t.Errorf("%+v: %d, want %d", r, got, want)
			}
		}
	}
	if outcomeOfDenial(proxy.Denial{Code: 429}) != admin.RequestRefused || outcomeOfDenial(proxy.Denial{Code: 503}) != admin.RequestKuberelayFailed {
		t.Error("a limit is the client's fault, and a 503 is kuberelay's")
	}
}
