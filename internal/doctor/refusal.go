package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// askOperator is the advice for a refusal by kuberelay. The refusal's message has the details.
const askOperator = "follow that reason, or show it to kuberelay's operator"

// longestQuote is how many bytes of a server's text a finding repeats.
const longestQuote = 500

// refusal is a response with which a kuberelay refuses the kubeconfig's user, without asking the cluster.
type refusal struct {
	code int
	metav1.StatusCause
}

func (r *refusal) String() string {
	what := "refuses you"
	if r.code >= http.StatusInternalServerError {
		what = "cannot serve you"
	}
	return fmt.Sprintf("kuberelay %s (%d): %s", what, r.code, message.Cut(message.OneLine(r.Message), longestQuote))
}

// refusal returns nil unless kuberelay itself refused the request.
func (a response) refusal() *refusal {
	if a.code/100 != 4 || a.code == http.StatusTooManyRequests {
		return nil
	}
	return a.ownStatus()
}

// ownFailure returns nil unless kuberelay itself could not serve the request.
func (a response) ownFailure() *refusal {
	if a.code/100 != 5 {
		return nil
	}
	return a.ownStatus()
}

// ownStatus recognizes kuberelay's Status, which has exactly one cause that repeats the message. An API server's
// refusal has no cause.
func (a response) ownStatus() *refusal {
	var s metav1.Status
	if json.Unmarshal(a.body, &s) != nil {
		return nil
	}
	if s.Details == nil || len(s.Details.Causes) != 1 || s.Details.Causes[0].Message != s.Message {
		return nil
	}
	return &refusal{a.code, s.Details.Causes[0]}
}

// checkAccess reports false, and fails a check, if the response to a probe says that kuberelay refuses
// every request of the kubeconfig's user. A policy or a filter refuses only that one path.
func checkAccess(f *findings, target *server, a response) bool {
	r := a.refusal()
	if r == nil || r.Type == "Policy" || r.Type == "Filter" {
		return true
	}
	remedy := askOperator
	target.cause = cause.NoGrant
	if hosts.IsRevocation(a.code, a.body) {
		target.cause = cause.Revoked
		remedy = cause.Revoked.Remedy(cause.Reader{})
	}
	f.fail("access", remedy, "%s", r)
	return false
}

// reportClient names the client that applies to the kubeconfig's user, if the server is a kuberelay host that says so.
func (s *clusterState) reportClient(ctx context.Context, f *findings) {
	report := s.hostReport(ctx, *s.responsive[0])
	if report == nil || report.Client == "" {
		return
	}
	text := "you are client " + message.Cut(message.OneLine(report.Client), longestQuote)
	if _, _, isPerson := revocable.Name(report.Client).Split(); isPerson {
		text += " (only one client applies at a cluster)"
	}
	f.ok("client", "%s", text)
}

// gatewayForbidsAll reports whether a probed server returns a 403 that is not Kubernetes's even for /api, which every
// authenticated user may read.
func (s *clusterState) gatewayForbidsAll(ctx context.Context, target *server) bool {
	if !target.noUID.Unfamiliar {
		return false
	}
	a, err := s.requestAt(ctx, target, nil, http.MethodGet, "/api", nil)
	var status metav1.Status
	isStatus := json.Unmarshal(a.body, &status) == nil && status.Kind == "Status"
	return err == nil && a.code == http.StatusForbidden && !isStatus
}
