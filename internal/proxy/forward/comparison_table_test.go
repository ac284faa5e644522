package forward

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/target"
)

type senderWith struct {
	Sender
	credential *auth.Credential
}

func (s senderWith) Credentials() Credentials { return s.credential }

// The table's lock is held throughout, and the client has an error of another kind.
func TestARequestWithoutErrorsNeitherLocksNorAllocates(t *testing.T) {
	const path = "/api/v1/namespaces/web/pods"
	r := &Request{
		Cluster: new(Cluster), Account: Account{Key: "ann"}, Sender: senderWith{credential: new(auth.Credential)},
		Path: path, Target: target.Parse(http.MethodGet, path, ""),
	}
	table := &r.Cluster.comparisons
	table.apply("ann", requestKind{path: "/other"}, comparisonInput{upstream: "a", now: time.Now()})
	table.mu.Lock()
	defer table.mu.Unlock()
	x := &exchange{Request: r, at: attempt{outcome: outcomeOK, resp: &http.Response{StatusCode: http.StatusOK}}}
	if n := testing.AllocsPerRun(100, func() {
		x.beginComparison()
		x.compareAttempt()
		x.rescue()
		x.endComparison()
		x.endExecComparison()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestTheNumberOfComparedClientsIsBounded(t *testing.T) {
	var table comparisonTable
	now := time.Now()
	compared := func(client int) bool {
		do, _ := table.apply(strconv.Itoa(client), requestKind{}, comparisonInput{upstream: "a", now: now, resendable: true})
		return do.resend
	}
	for client := range maxComparedClients + 1 {
		if got := compared(client); got != (client < maxComparedClients) {
			t.Fatalf("client %d is compared: %t", client, got)
		}
	}
	if now = now.Add(errorMemory); !compared(-1) || table.size != 1 {
		t.Errorf("%d clients are left after their errors have expired, want only the new one", table.size)
	}
}
