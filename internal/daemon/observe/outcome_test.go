package observe

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy"
)

func TestOutcomesBlameTheRightParty(t *testing.T) {
	of := func(subresource string, code int) proxy.Record {
		r := proxy.Record{Code: code}
		r.Target.Subresource = subresource
		return r
	}
	invalidApply := proxy.Record{Code: 500, IsolatedError: true}
	invalidApply.Target.Verb = "patch"
	for want, records := range map[admin.RequestOutcome][]proxy.Record{
		admin.RequestServed:             {{Code: 200}, {Code: 404}, of("proxy", 500), of("eviction", 429)},
		admin.RequestClusterFailed:      {{Code: 500}, {Code: 429}, {Duration: time.Minute}},
		admin.RequestKuberelayFailed:    {{Code: 403, Refused: forward.RefusedCredential}, {Code: 503, Refused: forward.RefusedAudit}},
		admin.RequestIsolatedError:      {invalidApply},
		admin.RequestAggregatedAPIError: {{Code: 503, IsolatedError: true}},
		admin.RequestRefused:            {{Code: 403}, {Code: 403, Refused: forward.RefusedPolicy}, {}},
	} {
		for _, r := range records {
			if got := outcomeOf(&r); got != want {
				t.Errorf("%+v: %d, want %d", r, got, want)
			}
		}
	}
	if outcomeOfDenial(admission.Denial{Code: 429}) != admin.RequestRefused || outcomeOfDenial(admission.Denial{Code: 503}) != admin.RequestKuberelayFailed {
		t.Error("a limit is the client's fault, and a 503 is kuberelay's")
	}
}
