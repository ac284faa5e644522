package connection

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestServersDoesNotReplaceTheKubeconfigsServer(t *testing.T) {
	for _, server := range []string{"http://localhost:8080", "https://api.test"} {
		c := Flags{Kubeconfig: filepath.Join(t.TempDir(), "config")}
		text := `{kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "` + server + `"}}]}`
		if err := os.WriteFile(c.Kubeconfig, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if c.PromoteServer([]string{"https://other.test"}); c.Overrides.ClusterInfo.Server != "" {
			t.Errorf("%s was replaced", server)
		}
	}
}

func TestTheProxySeedsFromTheClusterInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, []byte(`
current-context: a
contexts: [{name: a, context: {cluster: a}}, {name: b, context: {cluster: b}}]
clusters:
- {name: a, cluster: {server: "https://a1", extensions: [{name: kuberelay/hosts, extension: {urls: ["https://a2"]}}]}}
- {name: b, cluster: {server: "https://b1", extensions: [{name: kuberelay/hosts, extension: {urls: ["https://b2"]}}]}}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ context, cluster, server, want string }{
		{want: "https://a2"},
		{context: "b", want: "https://b2"},
		{cluster: "b", want: "https://b2"},
		{server: "https://elsewhere"},
	} {
		conn := Flags{Kubeconfig: path}
		conn.Overrides.CurrentContext, conn.Overrides.Context.Cluster, conn.Overrides.ClusterInfo.Server = c.context, c.cluster, c.server
		if got, err := conn.Hosts(); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}
