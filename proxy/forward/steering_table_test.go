package forward

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/target"
)

type senderWith struct {
	Sender
	credential *auth.Credential
}

func (s senderWith) Credentials() Credentials { return s.credential }

// The client has had an error at another server.
func TestARequestWithoutErrorsDoesNotAllocate(t *testing.T) {
	const path = "/api/v1/namespaces/web/pods"
	r := &Request{
		Cluster: NewCluster("", poolOf(), new(fakecluster.Owner)), Account: Account{Key: "ann"}, Sender: senderWith{credential: new(auth.Credential)},
		Result: Result{Upstream: "b"}, Path: path, Target: target.Parse(http.MethodGet, path, ""),
	}
	table := &r.Cluster.Steering
	table.AddError(r.steeringRequest(), steering.Failure{Upstream: "a"}, nil)
	x := &exchange{Request: r, attempt: attempt{outcome: outcomeOK, resp: &http.Response{StatusCode: http.StatusOK}}}
	if n := testing.AllocsPerRun(100, func() {
		x.beginSteering()
		x.compareAttempt()
		x.rescue()
		x.endSteering()
		x.endExecSteering()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
