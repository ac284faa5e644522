package accesscontrol_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// startWithLaterGrant runs a daemon where bob's requested grant, which is tried first, allows only patch.
// His ordinary grant also allows create, and is recorded.
func startWithLaterGrant(t *testing.T) *testdaemon.Shared {
	t.Helper()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		cfg.Recording.Directory = r.Path("sessions")
		all := []string{"*"}
		cfg.Policies[1].Rules = []policy.Rule{{Verbs: []string{"patch", "create"}, APIGroups: all, Resources: all}}
		cfg.Policies[0].Rules = []policy.Rule{{Verbs: []string{"patch"}, APIGroups: all, Resources: all}}
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants[0].Record = true
		bob.Grants = append(bob.Grants, config.Grant{
			Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "admin"},
			OnRequest: &config.OnRequest{MaxFor: time.Hour, Approvers: testdaemon.Approvers()},
		})
	})
	if got := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); got.Code/100 != 2 {
		t.Fatalf("the access request got %d %s", got.Code, got.Body)
	}
	return r
}

func applyAs(r *testdaemon.Shared, token, target, body string) {
	r.T.Helper()
	r.Do(http.MethodPatch, target, body, "Authorization", "Bearer "+token, "Content-Type", "application/apply-patch+yaml")
}

func TestContainersAreAuditedIfOnlyALaterGrantRecords(t *testing.T) {
	t.Parallel()
	r := startWithLaterGrant(t)
	const pod = testdaemon.Pods + "/new"
	r.Handle("PATCH "+pod, fakeapi.Text(201, "{}"))
	applyAs(r, testdaemon.BobToken, pod, "spec: {containers: [{name: main, image: alpine, command: [id]}]}")
	e := wantDecision(t, r, pod, "201 allow rule 0 of policy read-only")
	if got := e.Annotations["kuberelay/containers"]; got != `[{"name":"main","image":"alpine","command":["id"]}]` {
		t.Errorf("the containers are %q", got)
	}
}

func TestAFailedCheckOfALaterGrantIsNotADenial(t *testing.T) {
	t.Parallel()
	const rbac = "/apis/rbac.authorization.k8s.io/v1/"
	for role, c := range map[string]struct {
		code int
		want string
	}{
		"readable":  {200, "201 allow rule 0 of policy read-only"},
		"busy":      {429, "429 allow rule 0 of policy read-only"},
		"broken":    {500, "500 allow rule 0 of policy read-only"},
		"forbidden": {403, "403 forbid Policy: "},
	} {
		r := startWithLaterGrant(t)
		binding := rbac + "clusterrolebindings/" + role
		r.Handle("PATCH "+binding, fakeapi.Text(201, `{"roleRef":{"kind":"ClusterRole","name":"`+role+`"}}`))
		r.Handle("GET "+rbac+"clusterroles/"+role, fakeapi.Text(c.code, "{}"))
		applyAs(r, testdaemon.BobToken, binding, "{}")
		wantDecision(t, r, binding, c.want)
	}
}
