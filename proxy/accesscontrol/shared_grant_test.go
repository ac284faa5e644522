package accesscontrol_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// startGranting runs a daemon where bob, who may read pods, can request everything: also at a
// cluster where he has nothing else.
func startGranting(t *testing.T, approvals int) *testdaemon.Shared {
	t.Helper()
	return testdaemon.StartShared(t, 2, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		bob := testdaemon.ClientOf(cfg, "bob")
		for cluster, credential := range map[string]string{"test": "broker", "other": "other"} {
			bob.Grants = append(bob.Grants, config.Grant{
				Cluster: cluster, Credential: credential, Policy: "all", Impersonate: auth.Impersonation{User: "admin"},
				OnRequest: &config.OnRequest{MaxFor: 4 * time.Hour, Approvals: approvals, Approvers: testdaemon.Approvers()},
			})
		}
	})
}

func askFor(r *testdaemon.Shared, token, body string) testdaemon.Reply {
	r.T.Helper()
	return r.Do("POST", accesscontrol.GrantsPath, body, "Authorization", "Bearer "+token)
}

func TestInvalidRequestsForGrantsAreRefused(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 1)
	huge := strings.Repeat("x", 100<<10)
	for name, c := range map[string]struct {
		token, body string
		code        int
		want        string
	}{
		"a reason of 100 kB":         {testdaemon.BobToken, `{"reason":"` + huge + `"}`, 413, "shorten the reason"},
		"a reason of 300 bytes":      {testdaemon.BobToken, `{"reason":"` + huge[:300] + `"}`, 400, "at most 256 bytes of printable text"},
		"control characters":         {testdaemon.BobToken, `{"reason":"\u001b[2J all is well"}`, 400, "printable text"},
		"a reason that turns around": {testdaemon.BobToken, `{"reason":"\u202egnp.exe"}`, 400, "printable text"},
		"a reason of spaces":         {testdaemon.BobToken, `{"reason":"  "}`, 400, "a reason is required"},
		"too long":                   {testdaemon.BobToken, `{"reason":"x","for":"4h1s"}`, 400, "at most 4h"},
		"no time at all":             {testdaemon.BobToken, `{"reason":"x","for":"-1h"}`, 400, "at most 4h"},
		"no time that is one":        {testdaemon.BobToken, `{"reason":"x","for":"` + huge[:2000] + `"}`, 400, "at most 4h"},
		"another grant":              {testdaemon.BobToken, `{"reason":"x","policy":"all\u0000"}`, 403, `you cannot request \"all`},
		"the ordinary grant":         {testdaemon.BobToken, `{"reason":"x","policy":"read-only"}`, 403, "only all"},
		"an unknown field":           {testdaemon.BobToken, `{"reason":"x","client":"alice"}`, 400, "unknown field"},
		"no JSON":                    {testdaemon.BobToken, `reason=x`, 400, "invalid"},
		"nothing to request":         {testdaemon.AliceToken, `{"reason":"x"}`, 403, "there is nothing that you could request"},
		"nobody":                     {"canary-nobody", `{"reason":"x"}`, 401, ""},
	} {
		reply := askFor(r, c.token, c.body)
		if reply.Code != c.code || !strings.Contains(reply.Body, c.want) {
			t.Errorf("%s: %d %.300s; want %d %s", name, reply.Code, reply.Body, c.code, c.want)
		}
	}
	for path, code := range map[string]int{"/clusters/other" + accesscontrol.GrantsPath: 200, "/clusters/nowhere" + accesscontrol.GrantsPath: 403, "/clusters/test" + accesscontrol.GrantsPath: 200} {
		if reply := r.Do("POST", path, `{"reason":"x"}`, "Authorization", "Bearer "+testdaemon.BobToken); reply.Code != code {
			t.Errorf("%s: %d %s, want %d", path, reply.Code, reply.Body, code)
		}
	}
	if reply := r.Do("DELETE", accesscontrol.GrantsPath, "", "Authorization", "Bearer "+testdaemon.BobToken); reply.Code != 405 {
		t.Errorf("DELETE: %d", reply.Code)
	}
	reply := r.Do("GET", accesscontrol.GrantsPath, "", "Authorization", "Bearer "+testdaemon.BobToken)
	var list accesscontrol.GrantList
	if err := json.Unmarshal([]byte(reply.Body), &list); err != nil || len(list.Grants) != 1 || list.Grants[0].For != "1h" || list.Grants[0].MaxFor != "4h" {
		t.Errorf("the list is %s", reply.Body)
	}
	if reply := r.Do("GET", testdaemon.Secrets, "", "Authorization", "Bearer "+testdaemon.BobToken); !strings.Contains(reply.Body, "kuberelay request all --reason=TEXT") {
		t.Errorf("a refusal does not say what could be requested: %s", reply.Body)
	}
}

// TestAGrantOnRequestIsUsedWhereItAllowsSomething: the ordinary one is for the rest.
func TestAGrantOnRequestIsUsedWhereItAllowsSomething(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	r.Reload(func(cfg *config.Configuration) { // all: but for pods
		cfg.Policies[0].Rules[0].Resources = []string{"secrets", "services"}
	})
	as := func(mark, path string) string {
		t.Helper()
		reply := r.Do("GET", path, "", "Authorization", "Bearer "+testdaemon.BobToken, testdaemon.MarkHeader, mark)
		if reply.Code != 200 {
			return reply.Body
		}
		return r.One(mark).Header.Get("Impersonate-User")
	}
	const review = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	can := func(verb, resource string) bool {
		t.Helper()
		reply := r.Do("POST", review, `{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectAccessReview","spec":{"resourceAttributes":{"namespace":"team-a","verb":"`+verb+`","resource":"`+resource+`"}}}`,
			"Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
		return reply.Code == 200 // else kuberelay answers that the policy forbids it
	}
	if got := as("before", testdaemon.Pods); got != "bob" || can("get", "secrets") || !can("get", "pods") {
		t.Errorf("before: pods as %s", got)
	}
	if got := as("elsewhere", "/clusters/other"+testdaemon.Secrets); !strings.Contains(got, "kuberelay request all") {
		t.Errorf("another cluster, before: %s", got)
	}
	if reply := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); reply.Code != 200 {
		t.Fatal(reply.Body)
	}
	if pods, secrets := as("pods", testdaemon.Pods), as("secrets", testdaemon.Secrets); pods != "bob" || secrets != "admin" {
		t.Errorf("pods are read as %s and secrets as %s", pods, secrets)
	}
	if !can("get", "secrets") || !can("get", "pods") || can("delete", "pods") {
		t.Error("can-i does not know what was granted, or only that")
	}
	// The cluster is asked as the user as whom the client would do it.
	for resource, want := range map[string]string{"pods": "bob", "secrets": "admin"} {
		reply := r.Do("POST", review, `{"spec":{"resourceAttributes":{"namespace":"team-a","verb":"get","resource":"`+resource+`"}}}`,
			"Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json", testdaemon.MarkHeader, "can-"+resource)
		if reply.Code != 200 || r.One("can-"+resource).Header.Get("Impersonate-User") != want {
			t.Errorf("can-i get %s is asked as %s, want %s", resource, r.One("can-"+resource).Header.Get("Impersonate-User"), want)
		}
	}
	const use = `{"spec":{"resourceAttributes":{"group":"policy","verb":"use","resource":"podsecuritypolicies"}}}`
	if r.Do("POST", review, use, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json", testdaemon.MarkHeader, "rbac"); r.One("rbac").Header.Get("Impersonate-User") != "bob" {
		t.Error("what no policy decides about is asked as another user than before")
	}
}

// TestAResumedWatchNeedsItsGrant: it goes on at another API server while what was granted
// lasts, and not after that.
func TestAResumedWatchNeedsItsGrant(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	for _, s := range r.Servers {
		s.Watch(testdaemon.Secrets, nil)
	}
	if reply := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); reply.Code != 200 {
		t.Fatal(reply.Body)
	}
	_, lines := r.Relay.Watch(t.Context(), testdaemon.Secrets+"?watch=1&resourceVersion=1", "Authorization", "Bearer "+testdaemon.BobToken)
	at := 0
	if len(r.Servers[0].Requests("GET "+testdaemon.Secrets)) == 0 {
		at = 1
	}
	r.Servers[at].Down()
	r.Servers[1-at].Await("GET "+testdaemon.Secrets, 1)
	r.Servers[1-at].Down()
	r.AwaitState(1-at, "DOWN")
	if reply := askFor(r, testdaemon.BobToken, `{"end":true}`); reply.Code != 200 {
		t.Fatal(reply.Body)
	}
	if rest, err := lines.ReadString(0); err == nil || strings.Count(rest, "\n") != 1 || !strings.Contains(rest, "the approved access request has ended") {
		t.Errorf("the watch got %q, %v; want only the event that says why it ends", rest, err)
	}
	r.AwaitCut("grant", map[string]int{"bob": 1})
}
