//go:build slow

package doctor

import (
	"os"
	"strings"
	"testing"
)

func TestNoPluginIsRunFromAConfigurationThatOthersCanWrite(t *testing.T) {
	for mode, wantRun := range map[os.FileMode]bool{0o644: true, 0o666: false} {
		t.Run(mode.String(), func(t *testing.T) {
			_, f := brokered(t, &reviews{})
			text := strings.Replace(folderConfig, "tokenFile: DIR/token", "exec: {command: touch, args: [DIR/ran]}", 1)
			path := write(t, f.path("config.yaml"), strings.ReplaceAll(text, "DIR", f.dir))
			chmod(f, "config.yaml", mode)
			found := first(t, f.examineFile(path), "configuration")
			if refused := strings.Contains(found.Text, "chmod go-w"); refused == wantRun {
				t.Errorf("the configuration's finding is %+v", found)
			}
			_, err := os.Stat(f.path("ran"))
			if ran := err == nil; ran != wantRun {
				t.Errorf("the plugin has run: %t, want %t", ran, wantRun)
			}
		})
	}
}
