package observe

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/status/latest"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// finished returns a GET at a single listener that has ended with the given result.
func finished(result forward.Result) *accesscontrol.Request {
	return &accesscontrol.Request{
		HTTP: httptest.NewRequest(http.MethodGet, "/", http.NoBody), Cluster: new(forward.Cluster), Result: result,
	}
}

func TestOutcomesBlameTheRightParty(t *testing.T) {
	of := func(subresource string, code int) *accesscontrol.Request {
		r := finished(forward.Result{Code: code})
		r.Target.Subresource = subresource
		return r
	}
	refused := func(code int, why forward.Refused) *accesscontrol.Request {
		r := finished(forward.Result{Code: code, Failure: forward.Failure{Refused: why}})
		r.Caller = new(accesscontrol.Caller)
		return r
	}
	ofHost := of("proxy", 503)
	ofHost.Result.HostFailed = true
	invalidApply := finished(forward.Result{Code: 500, IsolatedError: true})
	invalidApply.Target.Verb = "patch"
	abandoned := of("", 0)
	abandoned.Duration = time.Minute
	ownCredential := refused(401, forward.RefusedCredential)
	ownCredential.Caller = nil
	for want, requests := range map[admin.RequestOutcome][]*accesscontrol.Request{
		admin.RequestServed:        {of("", 200), of("", 404), of("proxy", 500), of("eviction", 429)},
		admin.RequestClusterFailed: {of("", 500), of("", 429), abandoned, ofHost},
		admin.RequestKuberelayFailed: {
			refused(403, forward.RefusedCredential), refused(503, forward.RefusedAudit),
			finished(forward.Result{Code: 403, HostFailed: true}),
		},
		admin.RequestIsolatedError:      {invalidApply},
		admin.RequestAggregatedAPIError: {finished(forward.Result{Code: 503, IsolatedError: true})},
		admin.RequestRefused:            {of("", 403), refused(403, forward.RefusedPolicy), of("", 0), ownCredential},
	} {
		for _, r := range requests {
			if got := outcomeOf(r); got != want {
				t.Errorf("%+v: %d, want %d", r.Result, got, want)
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
		result         forward.Result
		served, failed bool
	}{
		"a list":                 {"GET", pods, forward.Result{Code: 200, Attempts: 1}, true, false},
		"discovery":              {"GET", "/api", forward.Result{Code: 200, Attempts: 1}, false, false},
		"a watch":                {"GET", "/api/v1/watch/pods", forward.Result{Code: 200, Attempts: 1}, false, false},
		"kuberelay's own review": {"POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", forward.Result{Code: 201}, false, false},
		"a health endpoint":      {"GET", "/healthz", forward.Result{Code: 200, Attempts: 1}, false, false},
		"a pod's own error":      {"GET", pods + "/p/proxy", forward.Result{Code: 500, Attempts: 1}, false, false},
		"a pod's redirect":       {"GET", pods + "/p/proxy", forward.Result{Code: 502, Attempts: 1, HostFailed: true}, false, false},
		"a failed list":          {"GET", pods, forward.Result{Code: 500, Attempts: 1}, false, true},
		"failed discovery":       {"GET", "/api", forward.Result{Code: 500, Attempts: 1}, false, true},
		"a throttled list":       {"GET", pods, forward.Result{Code: 429, Attempts: 1}, false, false},
		"one that was not sent":  {"GET", pods, forward.Result{Code: 503}, false, false},
		"a failed write":         {"POST", pods, forward.Result{Code: 500, Attempts: 1}, false, false},
		"RBAC's refusal":         {"GET", pods, forward.Result{Code: 403, Attempts: 1}, false, false},
		"a host's own 403":       {"POST", pods, forward.Result{Code: 403, HostFailed: true}, false, true},
	} {
		requests := new(latest.Requests)
		req := finished(c.result)
		req.HTTP.Method = c.method
		req.Path = c.path
		req.Target = target.Parse(c.method, c.path, "")
		(&Requests{latest: requests}).recordLatest(req, outcomeOf(req))
		if age := requests.Ages(""); (age.Served < latest.Window) != c.served || (age.Failed < latest.Window) != c.failed {
			t.Errorf("%s: the ages are %+v", name, age)
		}
	}
}
