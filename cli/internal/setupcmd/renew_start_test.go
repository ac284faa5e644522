package setupcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAStoppedHostMayFindAPluginInThePathOfItsService(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, err := pki.NewAuthority("kuberelay", pki.Server("localhost")).Write(dir, "tls")
	if err != nil {
		t.Fatal(err)
	}
	kubeconfig := fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token")
	file := filepath.Join(dir, "config.yaml")
	for plugin, mayStart := range map[string]bool{"cloud-login": true, filepath.Join(dir, "cloud-login"): false} {
		write(t, file, `apiVersion: kuberelay/v1alpha1
kind: Configuration
admin: {controlSocket: /nonexistent/admin.sock}
audit: {level: None}
clusters: [{name: prod, kubeconfig: {path: `+kubeconfig+`}}]
credentials: [{name: cloud, exec: {command: `+plugin+`}}]
policies: [{name: all, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
clients:
- {name: alice, match: [{uid: 1001}], grants: [{cluster: prod, credential: cloud, policy: all}]}
- {name: bob, match: [{uid: 1002}], grants: [{cluster: prod, credential: cloud, policy: all}]}
listeners: [{name: l, address: "127.0.0.1:0", mode: shared, identify: [uid], cluster: prod,
  tls: {certFile: `+certFile+`, keyFile: `+keyFile+`}}]
`)
		stderr, err := os.Create(filepath.Join(dir, "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		err = useConfiguration(t.Context(), command.Streams{Err: stderr}, file)
		stderr.Close()
		warnings, _ := os.ReadFile(stderr.Name())
		if (err == nil) != mayStart || strings.Contains(string(warnings), "cloud-login") != mayStart {
			t.Errorf("%s: %v, with the warnings %q", plugin, err, warnings)
		}
	}
}
