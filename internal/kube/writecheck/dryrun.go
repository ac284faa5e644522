package writecheck

import (
	"net/http"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// OnlyAsDryRun reports whether the policy allows the write on the condition that it is a dry run.
func (w *Write) OnlyAsDryRun() bool {
	return w.Policy.ForDryRuns() != w.Policy && !w.decideReal().Allowed
}

// decideReal returns the policy's decision about the write as if it were not a dry run.
func (w *Write) decideReal() policy.Decision { return w.Policy.Decide(&policy.Request{Info: w.Info}) }

// checkDryRun refuses a write unless it is certain to be a dry run, and returns the body to send.
//
// A DELETE with a body takes all of its options from there, and its query is ignored.
//
// Source: k8s.io/apiserver, endpoints/handlers/delete.go.
func (w *Write) checkDryRun(body []byte) ([]byte, error) {
	asked := policy.AsksForDryRun(w.Query)
	if w.Method == http.MethodDelete && len(body) > 0 {
		d, err := readDocument(w.ContentType, body)
		if err != nil {
			return nil, err
		}
		if body, err = d.with("", ""); err != nil { // removes duplicate fields
			return nil, err
		}
		asked = policy.IsDryRun(d.dryRun()) && !d.deletesUnsafely()
	}
	if !asked {
		d := w.decideReal()
		return nil, &Refusal{Code: http.StatusForbidden, Message: d.Reason(), ByRules: &d}
	}
	switch w.Owner() {
	case KubeAPIServer:
		return body, nil
	case AggregatedServer:
		return nil, forbid("an aggregated API server serves %s, and may take a dry run for a real write", w.subject())
	default:
		return nil, forbid("a dry run of %s is only safe if no aggregated API server serves it: to rule that out, your user has to be allowed to list apiservices", w.subject())
	}
}
