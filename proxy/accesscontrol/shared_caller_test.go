package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedClientsOwnToken goes to the cluster, whose refusal is the client's: nothing of
// kuberelay's stands in for it. (The relay checks no configuration: a real client needs an ID
// token.)
func TestSharedClientsOwnToken(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("GET "+testdaemon.Pods+"/p", fakeapi.Text(200, "fine"))
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	r.Reload(func(cfg *config.Configuration) {
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "own", Caller: true})
		for _, name := range []string{"alice", "bob"} {
			testdaemon.ClientOf(cfg, name).Grants[0] = config.Grant{Cluster: "test", Credential: "own", Policy: "all"}
			testdaemon.ClientOf(cfg, name).AllowImpersonation.Users = []string{"eve"}
		}
	})
	r.Servers[0].RequireToken(testdaemon.Token, testdaemon.AliceToken)
	ask := func(token, mark string) testdaemon.WireReply {
		return r.Ask(t, "GET "+testdaemon.Pods+"/p HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+mark+testdaemon.Bearer(token))
	}
	if got := ask(testdaemon.AliceToken, "alice"); got.Code != 200 {
		t.Errorf("alice: %d %s", got.Code, got.Body)
	}
	if h := r.One("alice").Header; h.Get("Authorization") != "Bearer "+testdaemon.AliceToken || len(h["Impersonate-User"]) != 0 {
		t.Errorf("the API server got %q as %q", h.Get("Authorization"), h["Impersonate-User"])
	}
	if got := ask(testdaemon.BobToken, "bob"); got.Code != 401 {
		t.Errorf("bob, whom the cluster does not know: %d %s, want its 401", got.Code, got.Body)
	}
	const review = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	r.Handle("POST "+review, fakeapi.Text(201, `{"status":{"allowed":false,"reason":"RBAC"}}`))
	if got := r.Do("POST", review, `{"spec":{"resourceAttributes":{"verb":"impersonate","resource":"users","name":"eve"}}}`,
		"Authorization", "Bearer "+testdaemon.AliceToken, "Content-Type", "application/json"); !strings.Contains(got.Body, "RBAC") {
		t.Errorf("whether alice may impersonate eve is answered %d %s, want the cluster's answer", got.Code, got.Body)
	}
	r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket).Echoes()
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "bob" })
	if e.ResponseStatus.Code != 401 || e.Annotations["kuberelay/credential"] != "own" {
		t.Errorf("the audit log has %+v", e)
	}
}
