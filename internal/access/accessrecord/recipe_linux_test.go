//go:build slow

package accessrecord_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// authorsOf returns who has allowed a client to write since the start, as the manual's recipe says.
// The log is a rotated one, and the file in use has the given text.
func authorsOf(r *testdaemon.Shared, client, inUse string) (by []string) {
	r.T.Helper()
	dir := r.T.TempDir()
	rotated, err := os.ReadFile(r.Path("audit"))
	check(r.T, err)
	check(r.T, os.WriteFile(filepath.Join(dir, "audit.jsonl.1"), rotated, 0o600))
	check(r.T, os.WriteFile(filepath.Join(dir, "audit.jsonl"), []byte(inUse), 0o600))
	started := await(r, 1, "all", "start").RequestReceivedTimestamp.Time
	for _, w := range testdaemon.Writers(r.T, "../../..", dir, "test", started, time.Now().Add(time.Hour)) {
		if w.Client == client {
			by = append(by, w.By)
		}
	}
	return slices.Compact(by)
}

// edited notes that an administrator has changed the hash of the configuration.
func edited(r *testdaemon.Shared, login uint32, before, after string) {
	r.T.Helper()
	check(r.T, operator.NoteEdit(r.Path("kuberelay.yaml"), before, after, operator.Identity{LoginUID: &login}))
}

// loadWriter reloads with a configuration that has a hash, and in which the token of bob may write.
func loadWriter(r *testdaemon.Shared, hash, token string) {
	r.T.Helper()
	r.Reload(func(cfg *config.Configuration) {
		cfg.FileHash = hash
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Match[0] = testdaemon.TokenMatch(token)
		bob.Grants[0].Policy = testdaemon.ClientOf(cfg, "alice").Grants[0].Policy
	})
}

func TestTheLastEditorIsNotNamedForTheEditsOfOthers(t *testing.T) {
	t.Parallel()
	for want, edit := range map[string]func(*testdaemon.Shared){
		"uid 2":            func(r *testdaemon.Shared) { edited(r, 2, "loaded", "next"); edited(r, 2, "next", "last") },
		"uid 1 or uid 2":   func(r *testdaemon.Shared) { edited(r, 1, "loaded", "next"); edited(r, 2, "next", "last") },
		"uid 2 or unknown": func(r *testdaemon.Shared) { edited(r, 2, "by hand", "last") },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1)
			edited(r, 3, "", "loaded")
			r.Reload(func(cfg *config.Configuration) { cfg.FileHash = "loaded" })
			edit(r)
			loadWriter(r, "last", "new")
			issue := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "issue" })
			if named := issue.User.Username == "operator"; named != (want == "uid 2") {
				t.Errorf("the token's event: %+v", issue)
			}
			if got := authorsOf(r, "bob", ""); !slices.Equal(got, []string{want}) {
				t.Errorf("the recipe names %q", got)
			}
		})
	}
}

func TestTheRecipeNamesEachAdministratorWhoGaveTheSameAccess(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	edited(r, 1, "", "given")
	loadWriter(r, "given", testdaemon.BobToken)
	r.Reload(unchanged)
	edited(r, 2, "", "given again")
	loadWriter(r, "given again", testdaemon.BobToken)
	await(r, 4, "all", "reload")
	if got := authorsOf(r, "bob", ""); !slices.Equal(got, []string{"uid 1", "uid 2"}) {
		t.Errorf("the recipe names %q", got)
	}
}

func TestTheRecipeReadsTheFileAfterATornLine(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	await(r, 1, "all", "start")
	if authorsOf(r, "alice", `{"kind":"Event","apiVer`) == nil {
		t.Error("alice is missing")
	}
}

// Such a rule allows writes to resources below a gateway's prefix.
func TestTheRecipeCountsWritesToURLs(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies = append(cfg.Policies, policy.Config{
			Name: "gateway", Rules: []policy.Rule{{Verbs: []string{"post"}, NonResourceURLs: []string{"/k8s/clusters/c/*"}}},
		})
		testdaemon.ClientOf(cfg, "bob").Grants[0].Policy = "gateway"
	})
	await(r, 1, "all", "start")
	if authorsOf(r, "bob", "") == nil {
		t.Error("bob is missing")
	}
}
