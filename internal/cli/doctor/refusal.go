package doctor

import (
	"encoding/json"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// askOperator is the advice for a refusal, whose own text is more exact.
const askOperator = "follow that reason, or show it to kuberelay's operator: no role in the cluster changes it"

// refusal is an answer with which a kuberelay refuses the kubeconfig's user, without asking the cluster.
type refusal struct {
	code int
	metav1.StatusCause
}

func (r *refusal) String() string {
	const longest = 500
	return fmt.Sprintf("kuberelay refuses you (%d): %s", r.code, message.Cut(message.OneLine(r.Message), longest))
}

// refusal returns nil unless the answer is kuberelay's own refusal. Its Status has one cause, which
// repeats the message. That of an API server's refusal has no cause.
func (a answer) refusal() *refusal {
	var s metav1.Status
	if a.code/100 != 4 || a.code == http.StatusTooManyRequests || json.Unmarshal(a.body, &s) != nil ||
		s.Details == nil || len(s.Details.Causes) != 1 || s.Details.Causes[0].Message != s.Message {
		return nil
	}
	return &refusal{a.code, s.Details.Causes[0]}
}

// admitted reports false, and fails a check, if the answer to a probe says that kuberelay refuses
// every request of the kubeconfig's user. A policy or a filter refuses only that one path.
func admitted(f *findings, a answer) bool {
	r := a.refusal()
	if r == nil || r.Type == "Policy" || r.Type == "Filter" {
		return true
	}
	f.fail("access", askOperator, "%s", r)
	return false
}
