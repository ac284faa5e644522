//go:build slow

package daemon_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheAuditorsRecipeFollowsRequestsExpiryAndPolicies(t *testing.T) {
	t.Parallel()
	expires := time.Now().Add(30 * time.Minute)
	r := startRequesting(t, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		all := []string{"*"}
		huge := policy.Rule{Verbs: []string{"delete"}, APIGroups: all, Resources: all, Namespaces: []string{"team-a"}}
		for i := range 3000 {
			huge.Namespaces = append(huge.Namespaces, fmt.Sprint("team-", i))
		}
		harmless := policy.Rule{Verbs: all, APIGroups: all, Resources: all, Except: []policy.Exception{
			{Verbs: []string{"create", "update", "patch", "delete", "deletecollection"}},
		}}
		cfg.Policies = append(cfg.Policies,
			policy.Config{Name: "huge", Rules: []policy.Rule{huge}}, policy.Config{Name: "harmless", Rules: []policy.Rule{harmless}})
		testdaemon.ClientOf(cfg, "alice").Match = []identify.Match{testdaemon.TokenMatch(testdaemon.AliceToken)}
		carol := testdaemon.ClientOf(cfg, "carol")
		carol.Grants[0].Policy = "huge"
		carol.Match[0].Expires = expires
		testdaemon.ClientOf(cfg, "dave").Grants[0].Policy = "harmless"
		cfg.Clients = cfg.Clients[:4]
	})
	if err := os.Link(r.Path("audit"), r.Path("audit.jsonl")); err != nil {
		t.Fatal(err)
	}
	answer := func(at time.Time) (clients []string, by map[string]string) {
		by = make(map[string]string)
		for _, w := range testdaemon.Writers(t, "..", r.Dir, "test", at, at) {
			clients = append(clients, w.Client)
			by[w.Client] = w.By
		}
		return clients, by
	}
	tokens := map[string]string{
		"alice": testdaemon.AliceToken, "bob": testdaemon.BobToken, "carol": testdaemon.CarolToken, "dave": testdaemon.DaveToken,
	}
	want := func(writers ...string) {
		t.Helper()
		for client, token := range tokens {
			reply := r.Do(http.MethodDelete, testdaemon.Pods+"/p", "", "Authorization", "Bearer "+token)
			if (reply.Code == http.StatusOK) != slices.Contains(writers, client) {
				t.Fatalf("%s gets %d, but the writers are to be %q", client, reply.Code, writers)
			}
		}
		r.Await(fmt.Sprint("the recipe says ", writers), func() bool {
			got, _ := answer(time.Now())
			return slices.Equal(got, writers)
		})
	}
	want("alice", "carol")
	asked, _ := r.request(testdaemon.BobToken, `{"reason":"incident","for":"1h"}`)
	want("alice", "carol")
	if _, err := r.operator.Approve(t.Context(), asked.Request, nil); err != nil {
		t.Fatal(err)
	}
	want("alice", "bob", "carol")
	if _, by := answer(time.Now()); !strings.HasPrefix(by["bob"], "request "+asked.Request+", approved by ") || strings.Contains(by["bob"], "nobody") {
		t.Errorf("bob is allowed by %q", by["bob"])
	}
	if _, err := r.operator.Revoke(t.Context(), "Bearer "+testdaemon.AliceToken, 2*time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	want("bob", "carol")
	for after, writers := range map[time.Duration][]string{45 * time.Minute: {"bob"}, 90 * time.Minute: nil, 3 * time.Hour: {"alice"}} {
		if got, _ := answer(time.Now().Add(after)); !slices.Equal(got, writers) {
			t.Errorf("after %v: %q, want %q", after, got, writers)
		}
	}
}

func TestRecordsNameTheAdministratorBehindSudo(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	named := func(verb, login string) {
		t.Helper()
		r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return e.Verb == verb && e.Annotations["kuberelay/operation-login-uid"] == login
		})
	}
	r.operator.Login = new(uint32(4241))
	if _, err := r.operator.Revoke(t.Context(), "bob", 0, ""); err != nil {
		t.Fatal(err)
	}
	named("access", "4241")

	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		cfg.Clients = cfg.Clients[1:]
		return cfg, nil
	})
	r.operator.Login = new(uint32(4242))
	if _, err := r.operator.Reload(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	named("access", "4242")

	// The daemon notices the file before the command asks for a reload.
	if err := operator.NoteEdit(r.Path("kuberelay.yaml"), "", "edited", operator.Identity{LoginUID: new(uint32(4243))}); err != nil {
		t.Fatal(err)
	}
	r.Reload(func(cfg *config.Configuration) { cfg.FileHash = "edited" })
	named("access", "4243")
	named("reload", "4243")
}
