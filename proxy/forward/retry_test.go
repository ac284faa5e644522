package forward

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestASlowClusterDoesNotKeepARequestMoving(t *testing.T) {
	x := &exchange{Request: &Request{HTTP: httptest.NewRequest(http.MethodGet, "/api/v1/pods", nil)}}
	x.retry.Request = x.Request
	for moves, want := range []bool{true, true, false, false} {
		if x.retry.repeats = moves; x.retry.mayAbandon() != want {
			t.Errorf("after %d moves: may move %t, want %t", moves, x.retry.mayAbandon(), want)
		}
	}
}

// An upgrade is a GET, but it may start a command.
func TestAnUpgradeIsNeitherAReadNorSafe(t *testing.T) {
	for protocol, upgrade := range map[string]bool{"": false, "websocket": true} {
		x := &exchange{Request: &Request{
			Cluster: NewCluster("", poolOf(&upstream.Upstream{ID: "a"}), new(fakecluster.Owner)), Protocol: protocol,
			HTTP: httptest.NewRequest(http.MethodGet, "/api/v1/namespaces/x/pods/p/exec", nil), LongRunning: true,
		}}
		x.retry.Request = x.Request
		x.attempt.Attempt, _ = x.Cluster.Pool.Pick(balancer.Request{})
		if in := x.retryInput(); in.upgrade != upgrade || in.read == upgrade || in.safe == upgrade {
			t.Errorf("protocol %q: %+v", protocol, in)
		}
	}
}
