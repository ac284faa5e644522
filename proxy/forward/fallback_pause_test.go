package forward

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestTheFallbackHonoursRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &upstream.Upstream{ID: "a"}
		c := NewCluster("", poolOf(u), &fakecluster.Owner{OnFallback: func([]string) *upstream.Upstream { return u }})
		defer c.Pool.Set(nil)
		c.Pool.SetClass(u.ID, balancer.Down)
		expect := func(what string, r balancer.Request, want bool) {
			t.Helper()
			if _, got := c.Fallback(r); got != want {
				t.Errorf("%s goes to the fallback: %t, want %t", what, got, want)
			}
		}

		var throttled, other balancer.Claim
		c.Pool.PauseFor(u.ID, &throttled, time.Second)
		expect("kuberelay's request for the throttled client", balancer.Request{Own: true, Claim: &throttled}, false)
		expect("kuberelay's request for another client", balancer.Request{Own: true, Claim: &other}, true)
		expect("the throttled client's own request", balancer.Request{Claim: &throttled}, true)
		<-time.After(time.Second)
		expect("kuberelay's request after the pause", balancer.Request{Own: true, Claim: &throttled}, true)
	})
}
