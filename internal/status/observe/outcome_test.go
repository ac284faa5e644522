package observe

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/status/latest"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

func TestOutcomesBlameTheRightParty(t *testing.T) {
	of := func(subresource string, code int) proxy.Record {
		r := proxy.Record{Code: code}
		r.Target.Subresource = subresource
		return r
	}
	ofHost := of("proxy", 503)
	ofHost.HostFailed = true
	invalidApply := proxy.Record{Code: 500, IsolatedError: true}
	invalidApply.Target.Verb = "patch"
	for want, records := range map[admin.RequestOutcome][]proxy.Record{
		admin.RequestServed:             {{Code: 200}, {Code: 404}, of("proxy", 500), of("eviction", 429)},
		admin.RequestClusterFailed:      {{Code: 500}, {Code: 429}, {Duration: time.Minute}, ofHost},
		admin.RequestKuberelayFailed:    {{Code: 403, Refused: forward.RefusedCredential}, {Code: 503, Refused: forward.RefusedAudit}, {Code: 403, HostFailed: true}},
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
	if outcomeOfDenial(accesscontrol.Denial{Code: 429}) != admin.RequestRefused || outcomeOfDenial(accesscontrol.Denial{Code: 503}) != admin.RequestKuberelayFailed {
		t.Error("a limit is the client's fault, and a 503 is kuberelay's")
	}
}

func TestWhichRequestsShowWhetherThereIsAnOutage(t *testing.T) {
	const pods = "/api/v1/namespaces/a/pods"
	for name, c := range map[string]struct {
		method, path   string
		record         proxy.Record
		served, failed bool
	}{
		"a list":                 {"GET", pods, proxy.Record{Code: 200, Attempts: 1}, true, false},
		"discovery":              {"GET", "/api", proxy.Record{Code: 200, Attempts: 1}, false, false},
		"a watch":                {"GET", "/api/v1/watch/pods", proxy.Record{Code: 200, Attempts: 1}, false, false},
		"kuberelay's own review": {"POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", proxy.Record{Code: 201}, false, false},
		"a health endpoint":      {"GET", "/healthz", proxy.Record{Code: 200, Attempts: 1}, false, false},
		"a pod's own error":      {"GET", pods + "/p/proxy", proxy.Record{Code: 500, Attempts: 1}, false, false},
		"a pod's redirect":       {"GET", pods + "/p/proxy", proxy.Record{Code: 502, Attempts: 1, HostFailed: true}, false, false},
		"a failed list":          {"GET", pods, proxy.Record{Code: 500, Attempts: 1}, false, true},
		"failed discovery":       {"GET", "/api", proxy.Record{Code: 500, Attempts: 1}, false, true},
		"a throttled list":       {"GET", pods, proxy.Record{Code: 429, Attempts: 1}, false, false},
		"one that was not sent":  {"GET", pods, proxy.Record{Code: 503}, false, false},
		"a failed write":         {"POST", pods, proxy.Record{Code: 500, Attempts: 1}, false, false},
		"RBAC's refusal":         {"GET", pods, proxy.Record{Code: 403, Attempts: 1}, false, false},
		"a host's own 403":       {"POST", pods, proxy.Record{Code: 403, HostFailed: true}, false, true},
	} {
		requests := new(latest.Requests)
		rec := c.record
		rec.Method, rec.Path, rec.Target = c.method, c.path, target.Parse(c.method, c.path, "")
		(&Requests{latest: requests}).recordLatest(&rec, outcomeOf(&rec))
		if age := requests.Ages(""); (age.Served < latest.Window) != c.served || (age.Failed < latest.Window) != c.failed {
			t.Errorf("%s: the ages are %+v", name, age)
		}
	}
}
