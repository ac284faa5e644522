package localreply

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestPolicyAddsAdviceOnlyToAReasonWithoutAHint(t *testing.T) {
	all := []string{"*"}
	reads := []policy.Rule{{Verbs: []string{"list"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{"a"}}}
	named := policy.Config{Name: "p", Rules: reads}
	dryRuns := policy.Config{Name: "p", Flag: "--read-only", Rules: reads, DryRuns: []policy.Rule{{Verbs: all, APIGroups: all, Resources: all}}}
	for _, c := range []struct {
		policy              policy.Config
		method, path, query string
		want                string
	}{
		{named, http.MethodGet, "/api/v1/nodes", "",
			`no rule of policy "p" allows list on nodes; kubectl auth can-i --list shows what is allowed`},
		{named, http.MethodGet, "/api/v1/pods", "",
			`no rule of policy "p" allows list on pods in all namespaces; try one of these with --namespace: a`},
		{dryRuns, http.MethodPost, "/api/v1/nodes/n/other", "dryRun=All",
			`--read-only refuses create on nodes/other "n"; the API server is not known to honor a dry run of it`},
	} {
		compiled, err := policy.Compile(c.policy)
		if err != nil {
			t.Fatal(err)
		}
		request, err := policy.Parse(c.method, c.path, c.query, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := Policy(compiled.Decide(&request), &request, "").Message; !strings.HasSuffix(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
