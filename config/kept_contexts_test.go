package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
)

func TestWithoutAStateFileACommandFindsTheContextsBesideTheControlSocket(t *testing.T) {
	dir := t.TempDir()
	use := func(context string) {
		t.Helper()
		text := `current-context: ` + context + `
contexts: [{name: prod, context: {cluster: prod}}, {name: staging, context: {cluster: staging}}]
clusters: [{name: prod, cluster: {server: "https://prod.invalid"}}, {name: staging, cluster: {server: "https://staging.invalid"}}]`
		if err := os.WriteFile(filepath.Join(dir, "k"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	load := func(stateDirectory string) (_ *Configuration, server string) {
		t.Helper()
		t.Setenv("STATE_DIRECTORY", stateDirectory)
		c := &Configuration{Clusters: []Cluster{{Name: "team"}}}
		c.Clusters[0].Kubeconfig.Path = filepath.Join(dir, "k")
		c.Admin.ControlSocket = filepath.Join(dir, "admin.sock")
		c.complete("")
		connection, err := c.Clusters[0].Connection.Load()
		if err != nil {
			t.Fatal(err)
		}
		return c, connection.Host
	}
	use("prod")
	served, _ := load(t.TempDir())
	if _, err := new(keptcontext.Saver).Save(served.KeptContexts); err != nil {
		t.Fatal(err)
	}
	use("staging")
	if _, server := load(""); !strings.Contains(server, "prod") {
		t.Errorf("a command uses %s", server)
	}
}
