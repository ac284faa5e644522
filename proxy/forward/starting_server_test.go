package forward_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAStartingServersRefusalIsNotReportedAsMissingRoles(t *testing.T) {
	t.Parallel()
	ok, forbidden := fakeapi.Text(200, "ok"), fakeapi.Text(403, "forbidden")
	failing := func(check string) http.Handler { return fakeapi.Text(500, "[-]"+check+" failed: reason withheld") }
	refusal := fakeapi.Text(403, `{"message":"User \"relay\" cannot impersonate resource \"users\""}`)
	stalls := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	for _, c := range []struct {
		name              string
		api, readyz, then http.Handler // then responds to repeats of the request
		hold              time.Duration
		code              int
		text              string
	}{
		{"it has no rules yet", forbidden, forbidden, ok, time.Minute, 200, "ok"},
		{"it has some rules", ok, failing("informer-sync"), ok, time.Minute, 200, "ok"},
		{"its rules have just arrived", ok, failing("poststarthook/rbac/bootstrap-roles"), ok, time.Minute, 200, "ok"},
		{"it starts for longer than a request is held", forbidden, forbidden, refusal, time.Millisecond, 503,
			"while it starts"},
		{"it is ready", ok, ok, ok, time.Minute, 403, "apply its roles"},
		{"it hides its readiness", ok, forbidden, ok, time.Minute, 403, "apply its roles"},
		{"it never finishes its response", stalls, ok, ok, time.Minute, 403, "apply its roles"},
		{"it has lost etcd", ok, failing("etcd"), ok, time.Minute, 403, "apply its roles"},
	} {
		testnet.Run(t, c.name, func(t *testing.T) {
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = c.hold
			})
			r.Handle("/api", c.api)
			r.Handle("/readyz", c.readyz)
			r.Handle(testdaemon.Pods, refusal, c.then)
			got := r.Do(http.MethodPost, testdaemon.Pods, "{}", "Authorization", "Bearer "+testdaemon.AliceToken)
			if got.Code != c.code || !strings.Contains(got.Body, c.text) {
				t.Errorf("got %d %s, want %d and %q", got.Code, got.Body, c.code, c.text)
			}
			if logged := r.Logs.FilterMessageSnippet("apply the roles").Len() > 0; logged != (c.code == 403) {
				t.Errorf("the log advises to apply the roles: %v", logged)
			}
		})
	}
}
