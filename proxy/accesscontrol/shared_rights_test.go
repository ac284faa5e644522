package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedOwnRightsNeedNoRule: every client may ask the cluster what it may do, as
// kubectl auth can-i does, and the audit log says why that passed.
func TestSharedOwnRightsNeedNoRule(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const review = `{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectRulesReview","spec":{"namespace":"team-a"}}`
	const path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
	got := r.Do("POST", path, review, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
	if got.Code != 200 {
		t.Fatalf("answer %d %s, want the API server's", got.Code, got.Body)
	}
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == path })
	if !strings.Contains(strings.Join(values(e.Annotations), "\n"), "every client may ask for its own rights") {
		t.Errorf("the event says %v", e.Annotations)
	}
}

func values(m map[string]string) (all []string) {
	for _, v := range m {
		all = append(all, v)
	}
	return all
}
