package forward

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The aggregator's "service unavailable" is about one group's server, and says nothing
// about the API server.
func TestAnUnavailableGroupDoesNotCountAgainstTheAPIServer(t *testing.T) {
	const path = "/apis/example.org/v1/things"
	for name, protocol := range map[string]string{"plain": "", "upgrade": "websocket"} {
		t.Run(name, func(t *testing.T) {
			groups := apigroups.New()
			x := &exchange{Request: &Request{Cluster: &Cluster{Groups: groups}, Protocol: protocol, Target: target.Parse(http.MethodGet, path, "watch=1")}}
			v := x.judgeHeaders(&http.Response{
				StatusCode: http.StatusServiceUnavailable, Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}},
				Body: io.NopCloser(strings.NewReader("service unavailable\n")), ContentLength: -1,
			})
			if v != verdictServerError {
				t.Errorf("%+v, want %+v", v, verdictServerError)
			}
			if !groups.Aggregated("example.org", "v1") {
				t.Error("the group is not known as aggregated")
			}
		})
	}
}

// Retry-After makes clients send the request again, which may be done already if an
// earlier attempt was lost.
func TestRetryAfterNeedsCertainty(t *testing.T) {
	for uncertain, code := range map[bool]int{false: 503, true: 502} {
		w := httptest.NewRecorder()
		x := &exchange{Request: &Request{Cluster: new(Cluster), Writer: w, HTTP: httptest.NewRequest(http.MethodGet, "/api", nil)}}
		x.at.Attempt, _ = poolOf(&upstream.Upstream{ID: "a"}).Pick(balancer.Request{})
		x.at.verdict, x.at.err, x.tries.uncertain = verdictRefused, errors.New("connection refused"), uncertain
		x.Fail(*x.finalFailure())
		if after := w.Header().Get("Retry-After"); w.Code != code || (after != "") != (code == 503) {
			t.Errorf("uncertain %t: %d with Retry-After %q, want %d", uncertain, w.Code, after, code)
		}
	}
}

// A revocation can come between an attempt's failure and the decision about a retry.
func TestARequestThatIsEndedAfterItsAttemptHasFailedGetsTheReason(t *testing.T) {
	for name, c := range map[string]struct {
		method string
		v      verdict
		want   int
	}{
		"a write that was not sent":            {http.MethodPost, verdictRefused, http.StatusUnauthorized},
		"a write that may have been processed": {http.MethodPost, verdictLost, http.StatusBadGateway},
		"a read":                               {http.MethodGet, verdictLost, http.StatusUnauthorized},
	} {
		ctx, end := context.WithCancelCause(t.Context())
		end(&flight.EndedError{Reason: flight.CloseRevoked, Message: "the client was revoked"})
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, c.method, "/api/v1/pods", nil)
		x := &exchange{Request: &Request{Writer: w, HTTP: r, Target: target.Parse(c.method, r.URL.Path, "")}}
		x.at.Attempt, _ = poolOf(&upstream.Upstream{ID: "a"}).Pick(balancer.Request{})
		x.at.verdict, x.at.err = c.v, errors.New("the connection has failed")
		x.Fail(*x.finalFailure())
		if w.Code != c.want || !strings.Contains(w.Body.String(), "the client was revoked") {
			t.Errorf("%s: %d %s, want %d with the reason", name, w.Code, w.Body, c.want)
		}
	}
}

// A server behind the API server may already have acted on an upgrade when it says
// that it is shutting down.
func TestUpgradesAreSentAgainOnlyUnprocessed(t *testing.T) {
	for name, c := range map[string]struct {
		v              verdict
		plain, upgrade bool
	}{
		"the API server shuts down":    {verdictShuttingDown, true, true},
		"a server beyond may":          {verdictShuttingBeyond, true, false},
		"nobody listens":               {verdictRefused, true, true},
		"lost":                         {verdictLost, true, false},
		"the idle connection was shut": {verdictStale, true, false},
		"unavailable":                  {verdictUnavailable, true, false},
		"answered":                     {verdictOK, false, false},
	} {
		for protocol, want := range map[string]bool{"": c.plain, "websocket": c.upgrade} {
			x := &exchange{
				tries: tries{since: time.Now()},
				Request: &Request{
					Cluster:  &Cluster{Pool: poolOf()},
					Protocol: protocol,
					HTTP:     httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/namespaces/x/pods/p/exec", nil),
				},
			}
			x.tries.Request = x.Request
			if got := x.tries.mayResend(&x.at, c.v); got != want {
				t.Errorf("%s, protocol %q: sent again %t, want %t", name, protocol, got, want)
			}
		}
	}
}

func poolOf(upstreams ...*upstream.Upstream) *balancer.Pool[*upstream.Upstream] {
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	var members []balancer.Member[*upstream.Upstream]
	for _, u := range upstreams {
		members = append(members, balancer.Member[*upstream.Upstream]{ID: u.ID, Value: u})
	}
	pool.Set(members)
	return pool
}
