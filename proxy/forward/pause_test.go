package forward

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestWhomARetryAfterPauses(t *testing.T) {
	for name, test := range map[string]struct {
		code       int
		flowSchema string
		everybody  bool
	}{
		"priority and fairness": {http.StatusTooManyRequests, "batch", false},
		"a gateway's limit":     {http.StatusTooManyRequests, "", true},
		"an unavailable server": {http.StatusServiceUnavailable, "batch", true},
	} {
		var client, other balancer.Claim
		c := &Cluster{Pool: poolOf(&upstream.Upstream{ID: "a"})}
		c.noteRetryAfter("a", &client, &http.Response{
			StatusCode: test.code, Body: http.NoBody,
			Header: http.Header{"Retry-After": {"60"}, flowSchemaHeader: {test.flowSchema}},
		})
		own, others, lookups := c.Pool.PausedFor("a", &client), c.Pool.PausedFor("a", &other), c.Pool.PausedFor("a", nil)
		if !own || others != test.everybody || lookups != test.everybody {
			t.Errorf("%s pauses the client: %t, others: %t, lookups: %t", name, own, others, lookups)
		}
	}
}

func TestAnUnknownGroupPausesOnlyItsOwnClient(t *testing.T) {
	r := classifiedRequest("GET /apis/new.example.com/v1/things")
	for code, want := range map[int]bool{http.StatusServiceUnavailable: false, http.StatusTooManyRequests: true} {
		if got := r.pauses(&http.Response{StatusCode: code, Header: http.Header{flowSchemaHeader: {"batch"}}}); got != want {
			t.Errorf("status %d may pause: %t", code, got)
		}
	}
}
