package accesscontrol_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestOnlyARefusalOfTheGrantsImpersonationBlamesTheOperator(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for _, c := range []struct {
		name, token, verb, flowSchema string
		blamed                        bool
	}{
		{"missing-role", testdaemon.AliceToken, "impersonate", "", true},
		{"own-right", testdaemon.AliceToken, "get", "", false},
		{"webhook", testdaemon.AliceToken, "impersonate", "1", false},
		{"no-impersonation", testdaemon.CarolToken, "impersonate", "", false},
	} {
		path := testdaemon.Pods + "/" + c.name
		r.Handle(path, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("X-Kubernetes-Pf-Flowschema-Uid", c.flowSchema)
			fakeapi.Text(403, `{"message":"User \"u\" cannot `+c.verb+`"}`).ServeHTTP(w, req)
		}))
		got := r.Do(http.MethodGet, path, "", "Authorization", "Bearer "+c.token)
		if got.Code != http.StatusForbidden || !strings.Contains(got.Body, "cannot "+c.verb) || strings.Contains(got.Body, "operator") != c.blamed ||
			strings.Contains(got.Body, `Role in the namespace \"team-a\"`) != c.blamed {
			t.Errorf("%s: %d %s", c.name, got.Code, got.Body)
		}
	}
}

func TestAClientLeavesAServerWhoseAuthorizerForbidsEveryImpersonation(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 2)
	r.AwaitState(0, "READY")
	r.AwaitState(1, "READY")
	if err := r.Get(testdaemon.Pods, testdaemon.AliceToken); err != nil {
		t.Fatal(err)
	}
	bound := slices.IndexFunc(r.Servers, func(s *fakeapi.Server) bool { return len(s.Requests(testdaemon.Pods)) > 0 })
	r.Servers[bound].Handle("/api/v1/*", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		response := fakeapi.Text(500, "the authorization webhook is down")
		if req.Header.Get("Impersonate-User") != "" {
			response = fakeapi.Text(403, `{"message":"User \"u\" cannot impersonate"}`)
		}
		response.ServeHTTP(w, req)
	}))
	r.Await("a response of the other server", func() bool { return r.Get(testdaemon.Pods, testdaemon.AliceToken) == nil })
}
