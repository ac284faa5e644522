package setupcmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

func TestPrintedCommandsQuoteAPathOnce(t *testing.T) {
	const dir = "/Application Support"
	file := filepath.Join(dir, "config.yaml")
	r := setup.Result{
		Configuration: &config.Configuration{Clients: []config.Client{{Name: "alice"}}}, Host: new(config.Host),
		Config: file, ClientKubeconfig: filepath.Join(dir, "kubeconfig"),
	}
	var f initFlags
	f.Users = []string{"alice"}
	advice := f.outcome(r) + configfile.RestartCommand(file) + (&control.Flags{Config: file}).Args(NewRBAC(command.Streams{}))
	flags := strings.Split(advice, "config=")[1:]
	if len(flags) < 7 {
		t.Fatalf("too few commands:\n%s", advice)
	}
	for _, value := range flags {
		if !strings.HasPrefix(value, "'"+filepath.Dir(file)) && !strings.HasPrefix(value, "admin.kube") {
			t.Errorf("a shell does not read the path as one word: %s", value)
		}
	}
}
