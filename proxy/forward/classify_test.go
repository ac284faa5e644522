package forward

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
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
			x := &exchange{Request: &Request{Cluster: &Cluster{Groups: groups}, Protocol: protocol,
				Target: target.Parse(http.MethodGet, path, "watch=1")}}
			o := x.classifyResponse(&http.Response{
				StatusCode: http.StatusServiceUnavailable,
				Header:     http.Header{"Content-Type": {"text/plain; charset=utf-8"}},
				Body:       io.NopCloser(strings.NewReader("service unavailable\n")), ContentLength: -1,
			})
			if o != outcomeServerError {
				t.Errorf("%+v, want %+v", o, outcomeServerError)
			}
			if !groups.Aggregated("example.org", "v1") {
				t.Error("the group is not known as aggregated")
			}
		})
	}
}

// Retry-After makes clients resend the request, which is unsafe if an earlier attempt may have been
// processed.
func TestRetryAfterIsSentOnlyIfNothingWasProcessed(t *testing.T) {
	for maybeProcessed, code := range map[bool]int{false: 503, true: 502} {
		w := httptest.NewRecorder()
		x := &exchange{Request: &Request{Cluster: NewCluster("", poolOf(), new(fakecluster.Owner)), Listener: new(Listener), Writer: w,
			HTTP: httptest.NewRequest(http.MethodGet, "/api", nil)}}
		x.attempt.Attempt, _ = poolOf(&upstream.Upstream{ID: "a"}).Pick(balancer.Request{})
		x.attempt.outcome, x.attempt.err, x.retry.maybeProcessed = outcomeConnectFailure, errors.New("connection refused"),
			maybeProcessed
		x.Fail(*x.finalFailure())
		if after := w.Header().Get("Retry-After"); w.Code != code || (after != "") != (code == 503) {
			t.Errorf("uncertain %t: %d with Retry-After %q, want %d", maybeProcessed, w.Code, after, code)
		}
	}
}

// A revocation can come between an attempt's failure and the decision about a retry.
func TestARequestThatIsEndedAfterItsAttemptHasFailedGetsTheReason(t *testing.T) {
	for name, c := range map[string]struct {
		method string
		o      outcome
		want   int
	}{
		"a write that was not sent":            {http.MethodPost, outcomeConnectFailure, http.StatusUnauthorized},
		"a write that may have been processed": {http.MethodPost, outcomeReset, http.StatusBadGateway},
		"a read":                               {http.MethodGet, outcomeReset, http.StatusUnauthorized},
	} {
		ctx, end := context.WithCancelCause(t.Context())
		end(&flight.EndedError{Reason: flight.CloseRevoked, Message: "the client was revoked"})
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, c.method, "/api/v1/pods", nil)
		x := &exchange{Request: &Request{Listener: new(Listener), Writer: w, HTTP: r, Target: target.Parse(c.method, r.URL.Path, "")}}
		x.attempt.Attempt, _ = poolOf(&upstream.Upstream{ID: "a"}).Pick(balancer.Request{})
		x.attempt.outcome, x.attempt.err = c.o, errors.New("the connection has failed")
		x.Fail(*x.finalFailure())
		if w.Code != c.want || !strings.Contains(w.Body.String(), "the client was revoked") {
			t.Errorf("%s: %d %s, want %d with the reason", name, w.Code, w.Body, c.want)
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
