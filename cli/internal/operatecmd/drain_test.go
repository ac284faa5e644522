package operatecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
)

func TestTheOutputNamesTheEffectAtEachHost(t *testing.T) {
	path := filepath.Join(t.TempDir(), "output")
	out, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	hosts := &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 4, Open: 1, Used: true}, {Host: "b", Unknown: true}}, Silent: []string{"c", "10.1.0.4:7946"}}
	if err := control.WriteHosts(command.Streams{Out: out, Err: out}, hosts, describeDrainOnHost); err != nil {
		t.Fatal(err)
	}
	want := `  host a (here): watches and logs that leave it: 4; other requests and sessions still open: 1; still used, as no other API server is available
  host b: not in its configuration; applies once it is
warning: no response from c, 10.1.0.4:7946. `
	if got := read(t, path); !strings.HasPrefix(got, want) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}
