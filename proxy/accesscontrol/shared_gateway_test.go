package accesscontrol_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const gatewayPrefix = "/k8s/clusters/l%C3%B6cal"

// echoesStored responds to a write with its body, as an object that exists.
var echoesStored = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	fakeapi.Text(200, `{"metadata":{"uid":"7"},`+strings.TrimPrefix(string(body), "{")).ServeHTTP(w, r)
})

func TestAWriteBelowAGatewaysPrefixNeedsItsSecondVerb(t *testing.T) {
	t.Parallel()
	const (
		rbac     = "/apis/rbac.authorization.k8s.io/v1"
		bindings = rbac + "/namespaces/a/rolebindings"
		leases   = "/apis/coordination.k8s.io/v1/namespaces/a/leases/"
		dry      = "?dryRun=All"
	)
	bind := func(role string) string { return `{"roleRef":{"kind":"ClusterRole","name":"` + role + `"}}` }
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies[1].Rules = []policy.Rule{
			{Verbs: []string{"*"}, NonResourceURLs: []string{"*", "/trusted/*"}},
			{Verbs: []string{"create"}, APIGroups: []string{"*"}, Resources: []string{"rolebindings", "roles"}},
			{Verbs: []string{"update", "delete"}, APIGroups: []string{"*"}, Resources: []string{"leases"}},
			{Verbs: []string{"bind"}, APIGroups: []string{"*"}, Resources: []string{"clusterroles"}, ResourceNames: []string{"view"}},
		}
	})
	const admin = `{"rules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"]}]}`
	r.Handle("*", echoesStored)
	r.Handle("GET "+gatewayPrefix+rbac+"/clusterroles/admin", fakeapi.Text(200, admin))
	r.Handle("PUT "+gatewayPrefix+leases+"missing", fakeapi.Text(201, "{}"))
	for _, c := range []struct {
		name, method, prefix, path, body string
		code                             int
		sent                             []string // without the prefix
	}{
		{"a binding without bind", "POST", gatewayPrefix, bindings, bind("admin"), 403, []string{bindings + dry, rbac + "/clusterroles/admin"}},
		{"a binding with bind", "POST", gatewayPrefix, bindings, bind("view"), 200, []string{bindings + dry, bindings}},
		{"a role without escalate", "POST", gatewayPrefix, rbac + "/namespaces/a/roles", admin, 403, []string{rbac + "/namespaces/a/roles" + dry}},
		{"a PUT that would create", "PUT", gatewayPrefix, leases + "missing", `{"spec":{}}`, 403, []string{leases + "missing" + dry}},
		{"a PUT that updates", "PUT", gatewayPrefix, leases + "x", `{"spec":{}}`, 200, []string{leases + "x" + dry, leases + "x"}},
		{"a deletion", "DELETE", gatewayPrefix, leases + "x", `{"kind":"DeleteOptions"}`, 200, []string{leases + "x"}},
		{"an unsafe deletion", "DELETE", gatewayPrefix, leases + "x", `{"ignoreStoreReadErrorWithClusterBreakingPotential":true}`, 403, nil},
		{"a prefix that a rule names", "POST", "/trusted", bindings, bind("admin"), 200, []string{bindings}},
	} {
		before := len(r.Servers[0].Requests())
		got := r.Do(c.method, c.prefix+c.path, c.body, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
		var sent []string
		for _, request := range r.Servers[0].Requests()[before:] {
			if rest, below := strings.CutPrefix(request.Target, c.prefix); below {
				sent = append(sent, rest)
			}
		}
		if diff := cmp.Diff(c.sent, sent); got.Code != c.code || diff != "" {
			t.Errorf("%s: %d %s, want %d; the gateway got (-want +got)\n%s", c.name, got.Code, got.Body, c.code, diff)
		}
	}
}

func TestContainersBelowAGatewaysPrefixAreAudited(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	const containers = `[{"name":"main","image":"alpine","command":["id"]}]`
	const target = gatewayPrefix + testdaemon.Pods
	r.Do("POST", target, `{"spec":{"containers":`+containers+`}}`, "Authorization", "Bearer "+testdaemon.AliceToken)
	if got := endOf(r, target).Annotations["kuberelay/containers"]; got != containers {
		t.Errorf("the audit log has the containers %q", got)
	}
}
