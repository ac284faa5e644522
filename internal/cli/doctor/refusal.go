package doctor

import (
	"encoding/json"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// askOperator is the advice for a refusal by kuberelay. The refusal's message has the details.
const askOperator = "follow that reason, or show it to kuberelay's operator: no role in the cluster changes it"

// refusal is a response with which a kuberelay refuses the kubeconfig's user, without asking the cluster.
type refusal struct {
	code int
	metav1.StatusCause
}

func (r *refusal) String() string {
	const longest = 500
	return fmt.Sprintf("kuberelay refuses you (%d): %s", r.code, message.Cut(message.OneLine(r.Message), longest))
}

// refusal returns nil unless kuberelay itself refused the request. kuberelay's Status has exactly one
// cause, which repeats the message; an API server's refusal has no cause.
func (a response) refusal() *refusal {
	var s metav1.Status
	if a.code/100 != 4 || a.code == http.StatusTooManyRequests || json.Unmarshal(a.body, &s) != nil {
		return nil
	}
	if s.Details == nil || len(s.Details.Causes) != 1 || s.Details.Causes[0].Message != s.Message {
		return nil
	}
	return &refusal{a.code, s.Details.Causes[0]}
}

// checkAccess reports false, and fails a check, if the response to a probe says that kuberelay refuses
// every request of the kubeconfig's user. A policy or a filter refuses only that one path.
func checkAccess(f *findings, a response) bool {
	r := a.refusal()
	if r == nil || r.Type == "Policy" || r.Type == "Filter" {
		return true
	}
	f.fail("access", askOperator, "%s", r)
	return false
}
