package accesscontrol_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedAccessReviewCombinesPolicyAndRBAC: bob may read pods of team-a, and the cluster allows
// him everything.
func TestSharedAccessReviewCombinesPolicyAndRBAC(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "bob").AllowImpersonation = auth.AllowedImpersonation{Users: []string{"eve", "system:serviceaccount:team-a:ci"}, Groups: []string{"pagers"}}
	})
	const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	r.Handle("POST "+path, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if body, err := io.ReadAll(request.Body); err != nil || !strings.Contains(string(body), `"kind":"SelfSubjectAccessReview"`) {
			t.Errorf("the API server got %q, %v", body, err)
		}
		fakeapi.Text(201, `{"status":{"allowed":true,"reason":"RBAC"}}`).ServeHTTP(w, request)
	}))
	ask := func(token, spec, contentType string) (code int, allowed bool, reason string) {
		t.Helper()
		got := r.Do("POST", path, `{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectAccessReview","spec":`+spec+`}`,
			"Authorization", "Bearer "+token, "Content-Type", contentType)
		var review struct {
			Status struct {
				Allowed bool
				Reason  string
			}
		}
		if err := json.Unmarshal([]byte(got.Body), &review); err != nil {
			t.Fatalf("%d %s: %v", got.Code, got.Body, err)
		}
		return got.Code, review.Status.Allowed, review.Status.Reason
	}
	const all, json = "RBAC", "application/json"
	for name, c := range map[string]struct{ token, spec, contentType, reason string }{
		"what both allow":             {testdaemon.BobToken, `{"resourceAttributes":{"verb":"get","resource":"pods","namespace":"team-a"}}`, json, all},
		"another verb":                {testdaemon.BobToken, `{"resourceAttributes":{"verb":"delete","resource":"pods","namespace":"team-a"}}`, json, `no rule of policy "read-only" allows delete on pods`},
		"another namespace":           {testdaemon.BobToken, `{"resourceAttributes":{"verb":"get","resource":"pods","namespace":"team-b"}}`, json, "no rule"},
		"all namespaces":              {testdaemon.BobToken, `{"resourceAttributes":{"verb":"list","resource":"pods"}}`, json, "no rule"},
		"a shell":                     {testdaemon.BobToken, `{"resourceAttributes":{"verb":"create","resource":"pods","subresource":"exec","namespace":"team-a"}}`, json, "no rule"},
		"everything":                  {testdaemon.BobToken, `{"resourceAttributes":{"verb":"*","group":"*","resource":"*"}}`, json, "no rule"},
		"a path":                      {testdaemon.BobToken, `{"nonResourceAttributes":{"verb":"get","path":"/metrics"}}`, json, "no rule"},
		"a path that he may read":     {testdaemon.BobToken, `{"nonResourceAttributes":{"verb":"get","path":"/version"}}`, json, all},
		"a verb that RBAC alone has":  {testdaemon.BobToken, `{"resourceAttributes":{"verb":"use","resource":"clusterroles","group":"rbac.authorization.k8s.io"}}`, json, all},
		"everything, with all rights": {testdaemon.AliceToken, `{"resourceAttributes":{"verb":"*","group":"*","resource":"*"}}`, json, all},
		"nothing that can be read":    {testdaemon.BobToken, `{"resourceAttributes":7}`, json, all},
		"another encoding":            {testdaemon.BobToken, `{"resourceAttributes":{"verb":"delete","resource":"pods"}}`, "application/cbor", all},
		"a namespace of his":          {testdaemon.BobToken, `{"resourceAttributes":{"verb":"get","resource":"namespaces","name":"team-b","namespace":"team-a"}}`, json, "no rule"},
	} {
		t.Run(name, func(t *testing.T) {
			code, allowed, reason := ask(c.token, c.spec, c.contentType)
			if code != 201 || allowed != (c.reason == all) || !strings.Contains(reason, c.reason) {
				t.Errorf("%d, allowed %v: %s; want %s", code, allowed, reason, c.reason)
			}
		})
	}
	for spec, want := range map[string]bool{
		`"resource":"users"`:                                            false,
		`"resource":"users","name":"eve"`:                               true,
		`"resource":"users","name":"root"`:                              false,
		`"resource":"groups","name":"pagers"`:                           true,
		`"resource":"groups","name":"system:masters"`:                   false,
		`"resource":"serviceaccounts"`:                                  false,
		`"resource":"serviceaccounts","namespace":"team-a","name":"ci"`: true,
		`"resource":"serviceaccounts","namespace":"team-b","name":"ci"`: false,
		`"resource":"uids","group":"authentication.k8s.io","name":"1"`:  false,
	} {
		code, allowed, reason := ask(testdaemon.BobToken, `{"resourceAttributes":{"verb":"impersonate",`+spec+`}}`, json)
		if code != 201 || allowed != want || !strings.Contains(reason, "kuberelay: the client's allowImpersonation") {
			t.Errorf("impersonate %s: %d, allowed %v: %s", spec, code, allowed, reason)
		}
	}
}
