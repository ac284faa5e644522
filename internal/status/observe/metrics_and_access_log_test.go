//go:build slow

package observe_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/status/latest"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

func newRequests(accessLog bool) (*observe.Requests, *admin.Metrics, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	metrics := admin.NewMetrics(admin.Build{})
	return observe.NewRequests("team", metrics, new(latest.Requests), zap.New(core), accessLog), metrics, logs
}

// value returns the sum of the counters and gauges of a metric that have a label value.
func value(t *testing.T, metrics *admin.Metrics, name, label string) (sum float64) {
	t.Helper()
	families, err := metrics.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if strings.HasSuffix(f.GetName(), name) && l.GetValue() == label {
					sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
				}
			}
		}
	}
	return sum
}

// finished returns a request that has ended with the given result.
func finished(result forward.Result) *accesscontrol.Request {
	return &accesscontrol.Request{
		HTTP: httptest.NewRequest(http.MethodGet, "/", http.NoBody), Cluster: &forward.Cluster{Name: "prod"}, Result: result,
	}
}

func refusedFor(why forward.Refused) forward.Result {
	return forward.Result{Failure: forward.Failure{Refused: why}}
}

func TestMetricsOfAFinishedRequest(t *testing.T) {
	caller := &accesscontrol.Caller{
		Identity: identify.Identity{Client: "dev", Person: "ann"}, Client: new(accesscontrol.Client), Grant: new(accesscontrol.Grant),
	}
	for _, c := range []struct {
		verb          string
		result        forward.Result
		closedBy      flight.CloseReason
		metric, label string
	}{
		{"get", forward.Result{Code: 200}, "", "requests_total", "dev"},
		{"get", forward.Result{}, "", "requests_total", "499"},
		{"watch", forward.Result{}, flight.CloseGrant, "streams_cut_total", admin.CutExpired},
		{"get", refusedFor(forward.RefusedCredential), "", "denied_total", admin.DeniedCredential},
		{"get", refusedFor(forward.RefusedPolicy), "", "denied_total", admin.DeniedForbidden},
		{"get", refusedFor(forward.RefusedAudit), "", "denied_total", admin.DeniedAudit},
	} {
		r, metrics, logs := newRequests(false)
		req := finished(c.result)
		req.Target.Verb = c.verb
		req.ClosedBy = c.closedBy
		req.Caller = caller
		r.Begin(req)
		r.End(req)
		if got := value(t, metrics, c.metric, c.label); got != 1 || logs.Len() > 0 {
			t.Errorf("%s with %s is %v, with %d lines in the log; want 1 and none", c.metric, c.label, got, logs.Len())
		}
	}
}

func TestOnlyTheFailuresOfUnsharedCredentialsAreCountedByClient(t *testing.T) {
	for unshared, want := range map[bool]float64{true: 1, false: 0} {
		r, metrics, _ := newRequests(false)
		caller := &accesscontrol.Caller{
			Identity: identify.Identity{Client: "ann"}, Client: new(accesscontrol.Client), Grant: &accesscontrol.Grant{Unshared: unshared},
		}
		req := finished(refusedFor(forward.RefusedCredential))
		req.Caller = caller
		r.Begin(req)
		r.End(req)
		if got := value(t, metrics, "unshared_credential_failures_total", "ann"); got != want {
			t.Errorf("unshared %t: the counter is %v, want %v", unshared, got, want)
		}
	}
}

func TestTheAccessLogSaysHowAStreamEnded(t *testing.T) {
	r, _, logs := newRequests(true)
	req := finished(forward.Result{Code: 200, SharedWatch: "joined", Former: []string{"10.0.0.1:6443"}, BrokenBy: errors.New("revoked")})
	req.Target.Verb = "watch"
	req.ClosedBy = flight.CloseRevoked
	req.Caller = &accesscontrol.Caller{Client: &accesscontrol.Client{Name: "dev/ann"}, Grant: &accesscontrol.Grant{Credential: "broker"}}
	r.Begin(req)
	r.End(req)
	line := fmt.Sprint(logs.All()[0].ContextMap())
	for _, want := range []string{"client:dev/ann", "credential:broker", "shared-watch:joined", "resumed-from:[10.0.0.1:6443]", "close-reason:revoked", "cause:revoked"} {
		if !strings.Contains(line, want) {
			t.Errorf("%s lacks %s", line, want)
		}
	}
}

func TestEveryRefusalIsCountedAndItsCauseIsLoggedOnce(t *testing.T) {
	for accessLog, want := range map[bool]int{false: 0, true: 3} {
		r, metrics, logs := newRequests(accessLog)
		for range 2 {
			r.Denied(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), accesscontrol.Denial{Reason: admin.DeniedForbidden, Err: errors.New("no keys")})
		}
		r.Malformed("192.0.2.1:1", 400, "bare LF")
		if denied, malformed := value(t, metrics, "denied_total", admin.DeniedForbidden), value(t, metrics, "denied_total", admin.DeniedMalformed); denied != 2 || malformed != 1 {
			t.Errorf("%v denied and %v malformed, want 2 and 1", denied, malformed)
		}
		if logs.FilterMessage("cannot authenticate clients").Len() != 1 || logs.FilterMessage("request refused").Len() != want {
			t.Errorf("access log %t: %v", accessLog, logs.All())
		}
	}
}
