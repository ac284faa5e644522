//go:build unix

package doctor

import (
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestNoPluginRunsForAConfigurationThatOthersCanChange(t *testing.T) {
	const token = "tokenFile: DIR/token"
	for name, c := range map[string]struct {
		old, replacement, writable string
		refused                    bool
	}{
		"a safe file":               {token, "exec: {command: /bin/false}", "", false},
		"no plugin":                 {token, token, "config.yaml", false},
		"a credential's plugin":     {token, "exec: {command: /bin/false}", "config.yaml", true},
		"a host file":               {token, "exec: {command: /bin/false}", "host.yaml", true},
		"a credential's kubeconfig": {token, "kubeconfig: {path: DIR/plugin.kubeconfig}", "config.yaml", true},
		"a cluster's kubeconfig":    {"DIR/kubeconfig", "DIR/plugin.kubeconfig", "config.yaml", true},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := brokered(t, &reviews{})
			s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"37"}`))
			kubeconfig, _ := os.ReadFile(f.path("kubeconfig"))
			plugin := "exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: /bin/false}"
			write(t, f.path("plugin.kubeconfig"), strings.Replace(string(kubeconfig), "token: "+canary, plugin, 1))
			write(t, f.path("host.yaml"), "{name: one, address: 127.0.0.1}")
			text := strings.ReplaceAll(strings.Replace(folderConfig, c.old, c.replacement, 1)+"hostFile: DIR/host.yaml\n", "DIR", f.dir)
			file := write(t, f.path("config.yaml"), text)
			cfg, err := config.Parse([]byte(text), file)
			if err != nil {
				t.Fatal(err)
			}
			if c.writable != "" {
				if err := os.Chmod(f.path(c.writable), 0o666); err != nil {
					t.Fatal(err)
				}
			}
			_, err = Ask(t.Context(), Options{File: file, Config: cfg, Timeout: plenty}, cfg.Clusters[0], nil)
			if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "chmod go-w "+f.path(c.writable)) {
				t.Errorf("%v, want a refusal: %t", err, c.refused)
			}
		})
	}
}
