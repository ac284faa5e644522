package cli

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestCheckReportsTheKeptContexts(t *testing.T) {
	const (
		kept    = `{"version": 1, "kubeconfigs": {PATH: {"context": "prod", "cluster": "prod", "user": "u", "entries": ["cluster prod"]}}}`
		several = `current-context: staging
clusters: [{name: prod, cluster: {server: "https://prod.invalid"}}, {name: staging, cluster: {server: "https://staging.invalid"}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: prod, context: {cluster: prod, user: u}}, {name: staging, context: {cluster: staging, user: u}}]
`
	)
	for name, c := range map[string]struct {
		kubeconfig, contexts string
		code                 int
		want                 []string
	}{
		"another current context":             {several, kept, 0, []string{`"prod"`, `"staging"`}},
		"a damaged file and one cluster":      {checkedKubeconfig, "{", 0, []string{"state.json.contexts is damaged"}},
		"a damaged file and a second cluster": {several, "{", 1, []string{"state.json.contexts is damaged", "kubeconfig.context"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			kubeconfig := filepath.Join(dir, "admin.kubeconfig")
			for path, content := range map[string]string{
				kubeconfig: c.kubeconfig,
				filepath.Join(dir, "state.json.contexts"): strings.ReplaceAll(c.contexts, "PATH", strconv.Quote(kubeconfig)),
			} {
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r, _ := checked(t, func(text string) string {
				text = strings.Replace(text, "{path: ", "{path: "+strconv.Quote(kubeconfig)+"}} #", 1)
				return text + "stateFile: " + strconv.Quote(filepath.Join(dir, "state.json")) + "\n"
			})
			for _, want := range c.want {
				if r.code != c.code || !strings.Contains(r.stdout+r.stderr, want) {
					t.Errorf("want exit code %d and %s: %+v", c.code, want, r)
				}
			}
		})
	}
}
