package accesscontrol_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestAnswersToApprovers(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants = append(bob.Grants, config.Grant{
			Cluster: "test", Credential: "broker", Policy: "all",
			OnRequest: &config.OnRequest{MaxFor: time.Hour, Approvals: 1, Approvers: map[string][]string{"client:alice": {}}},
		})
	})
	askFor(r, testdaemon.BobToken, `{"reason":"ticket"}`)
	id := r.Daemon.Status().Grants[0].Request
	for _, c := range []struct {
		method, body string
		code         int
		want         string
	}{
		{"GET", "", 200, `{"requests":[{"request":"` + id + `","client":"bob"`},
		{"PUT", "", 405, "POST to approve or deny one"},
		{"POST", `{"id":"` + id + `"}`, 400, "unknown field"},
		{"POST", `{"request":"1"}`, 403, "there is no such request"},
		{"POST", `{"request":"` + id + `"}`, 200, `"approvedBy":["alice"]`},
		{"POST", `{"request":"` + id + `","deny":true}`, 200, `"client":"bob"`},
		{"GET", "", 200, `{"requests":[]}`},
	} {
		if got := r.Do(c.method, accesscontrol.ApprovalsPath, c.body, "Authorization", "Bearer "+testdaemon.AliceToken); got.Code != c.code || !strings.Contains(got.Body, c.want) {
			t.Errorf("%s %s: %d %s, want %d and %s", c.method, c.body, got.Code, got.Body, c.code, c.want)
		}
	}
}
