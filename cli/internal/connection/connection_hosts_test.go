package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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
		conn := connection{kubeconfig: path}
		conn.overrides.CurrentContext, conn.overrides.Context.Cluster, conn.overrides.ClusterInfo.Server = c.context, c.cluster, c.server
		if got, err := conn.hosts(); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}
