package connection

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnAdministratorsKubeconfigHasThePolicyThatKubectlFinds(t *testing.T) {
	put := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	kubeconfig := put(`
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: plugin}}}]
contexts: [{name: c, context: {cluster: c, user: u}}]`)
	const head = "kind: Preference\napiVersion: kubectl.config.k8s.io/"
	for _, skipped := range []string{"", "a: [", "- a list", head + "v9", head + "v1beta1\naliases: 3"} {
		t.Setenv("KUBERC", put(skipped+"\n---\n"+head+"v1beta1\ncredentialPluginPolicy: DenyAll\n"))
		if got, err := AdminKubeconfig(kubeconfig, "c").ClientConfig(); err != nil || got.ExecProvider.PluginPolicy.PolicyType != "DenyAll" {
			t.Errorf("after %q: got %v, %v", skipped, got, err)
		}
	}
}

func TestTheErrorForAnOutdatedKubercFieldNamesTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kuberc")
	write(t, path, `apiVersion: kubectl.config.k8s.io/v1
kind: Preference
credentialPluginPolicy: Allowlist
credentialPluginAllowlist: [{command: aws}, {name: gcloud}]
`)
	_, err := pluginPolicy(path)
	if want := path + ": credentialPluginAllowlist[1] has no command"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
