package accesscontrol_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const applied = "/api/v1/namespaces/team-a/configmaps/"

// mayOnly is a rule for some verbs on config maps.
func mayOnly(verbs ...string) []policy.Rule {
	return []policy.Rule{{Verbs: verbs, APIGroups: []string{""}, Resources: []string{"configmaps"}}}
}

// apply sends a server-side apply as bob.
func apply(r *testdaemon.Shared, name, body string) testdaemon.Reply {
	r.T.Helper()
	return r.Do("PATCH", applied+name+"?fieldManager=m", body, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/apply-patch+yaml")
}

// TestSharedApplyCreatesOnlyWithCreate: bob may patch, and not create.
func TestSharedApplyCreatesOnlyWithCreate(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Policies[1].Rules = mayOnly("patch") })
	var mu sync.Mutex
	var seen []string
	for name, code := range map[string]int{"there": 200, "missing": 201, "invalid": 422, "busy": 429, "moved": 204, "stale": 401} {
		r.Handle("PATCH "+applied+name, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			body, _ := io.ReadAll(request.Body)
			mu.Lock()
			seen = append(seen, fmt.Sprintf("%s %s %s", request.Header.Get("Impersonate-User"), request.URL.RawQuery, strings.TrimSpace(string(body[max(0, len(body)-40):]))))
			mu.Unlock()
			fakeapi.Text(code, `{"metadata":{"uid":"7"}}`).ServeHTTP(w, request)
		}))
	}
	const dry, wet = "bob dryRun=All&fieldManager=m ", "bob fieldManager=m "
	long := strings.Repeat("x", 100<<10)
	for _, c := range []struct {
		name, body string
		code       int
		want       string
		seen       []string
	}{
		{"missing", "a: b", 403, `policy read-only: \"configmaps/missing\" does not exist, and no rule of the policy allows create`, []string{dry + `{"a":"b"}`}},
		{"there", "a: b", 200, `"uid"`, []string{dry + `{"a":"b"}`, wet + `{"a":"b","metadata":{"uid":"7"}}`}},
		{"there", "{a: " + long + ", metadata: {uid: u}}", 200, `"uid"`, []string{wet + long[:14] + `","metadata":{"uid":"u"}}`}},
		{"invalid", "a: b", 422, `"uid"`, []string{dry + `{"a":"b"}`}},
		{"busy", "a: b", 429, `"uid"`, []string{dry + `{"a":"b"}`}},
		{"moved", "a: b", 503, "needs a dry run", []string{dry + `{"a":"b"}`}},
		{"there", "a: [", 400, "not what its Content-Type says", nil},
		{"there", strings.Repeat(long, 31), 413, "exceeds 3 MiB", nil},
	} {
		got := apply(r, c.name, c.body)
		mu.Lock()
		if diff := cmp.Diff(c.seen, seen); got.Code != c.code || !strings.Contains(got.Body, c.want) || diff != "" {
			t.Errorf("%s, %.20q: %d %s, want %d %s; the API server saw (-want +got)\n%s", c.name, c.body, got.Code, got.Body, c.code, c.want, diff)
		}
		seen = nil
		mu.Unlock()
	}
	r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
		return strings.Contains(e.RequestURI, "missing") && e.Annotations["kuberelay/cause"] == "Policy"
	})
	if got := apply(r, "stale", "a: b"); got.Code != 502 {
		t.Errorf("a refused credential is answered with %d %s", got.Code, got.Body)
	}
}

// TestSharedGrantOnRequestKeepsTheOrdinaryGrantsWrites: the ordinary grant allows what the other does not.
func TestSharedGrantOnRequestKeepsTheOrdinaryGrantsWrites(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	r.Reload(func(cfg *config.Configuration) {
		cfg.Policies[0].Rules, cfg.Policies[1].Rules = mayOnly("patch"), mayOnly("patch", "create")
	})
	r.Handle("PATCH "+applied+"new", http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		fakeapi.Text(201, fmt.Sprintf(`{"by":%q}`, request.Header.Get("Impersonate-User"))).ServeHTTP(w, request)
	}))
	if reply := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); reply.Code != 200 {
		t.Fatal(reply.Body)
	}
	if got := apply(r, "new", "a: b"); got.Code != 201 || !strings.Contains(got.Body, `"bob"`) {
		t.Errorf("answer %d %s", got.Code, got.Body)
	}
}

// TestSharedOwnIdentityAndRightsIncludeWhatIsGranted: kubectl auth whoami and can-i --list.
func TestSharedOwnIdentityAndRightsIncludeWhatIsGranted(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	const whoami, rules = "/apis/authentication.k8s.io/v1/selfsubjectreviews", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
	r.Handle("POST "+whoami, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		fakeapi.Text(201, request.Header.Get("Impersonate-User")).ServeHTTP(w, request)
	}))
	r.Handle("POST "+rules, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		code, resource := 201, map[string]string{"bob": "pods", "admin": "secrets"}[request.Header.Get("Impersonate-User")]
		if body, _ := io.ReadAll(request.Body); strings.Contains(string(body), "team-b") && resource == "secrets" {
			code = 403
		}
		fakeapi.Text(code, `{"status":{"resourceRules":[{"verbs":["get"],"apiGroups":[""],"resources":["`+resource+`"]}]}}`).ServeHTTP(w, request)
	}))
	ask := func(path, namespace string) testdaemon.Reply {
		return r.Do("POST", path, `{"spec":{"namespace":"`+namespace+`"}}`, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
	}
	if who, list := ask(whoami, ""), ask(rules, "team-a"); who.Body != "bob" || who.Header.Get("Warning") != "" || strings.Contains(list.Body, "secrets") {
		t.Errorf("before: %s %v, %s", who.Body, who.Header, list.Body)
	}
	if reply := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); reply.Code != 200 {
		t.Fatal(reply.Body)
	}
	who := ask(whoami, "")
	_, until, _ := strings.Cut(who.Header.Get("Warning"), "policy all allows, which is granted until ")
	if _, err := time.Parse(time.RFC3339+`"`, until); who.Body != "admin" || err != nil {
		t.Errorf("whoami: %s %v", who.Body, who.Header)
	}
	if list := ask(rules, "team-a").Body; !strings.Contains(list, `["pods"]`) || !strings.Contains(list, `["secrets"]`) || !strings.Contains(list, `"incomplete":false`) {
		t.Errorf("can-i --list: %s", list)
	}
	if list := ask(rules, "team-b").Body; !strings.Contains(list, `"incomplete":true,"evaluationError":"kuberelay: what policy all allows is not listed`) {
		t.Errorf("can-i --list, if the cluster refuses one question: %s", list)
	}
}
