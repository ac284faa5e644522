package control

import (
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
)

func TestAnySpellingOfASocketMatches(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	write(t, "own.sock", "")
	write(t, "other.sock", "")
	write(t, "config.yaml", `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: '`+filepath.Join(dir, "prod")+`'}}]
listeners: [{name: local, address: "127.0.0.1:0", mode: single, cluster: prod}]
admin: {controlSocket: '`+filepath.Join(dir, "own.sock")+"'}\n")
	for socket, want := range map[string]bool{filepath.Join(dir, "own.sock"): true, "./own.sock": true, "other.sock": false} {
		var c Flags
		cmd := &cobra.Command{}
		c.AddFlags(cmd.Flags())
		if err := cmd.ParseFlags([]string{"--config=config.yaml", "--control-socket=" + socket}); err != nil {
			t.Fatal(err)
		}
		if cfg, _ := c.Configuration(cmd); (cfg != nil) != want {
			t.Errorf("%s: found is %t, want %t", socket, cfg != nil, want)
		}
	}
}
