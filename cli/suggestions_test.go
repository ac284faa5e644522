package cli

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestErrorsSuggestTheNextStep(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	kubeconfig := fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token")
	file := filepath.Join(t.TempDir(), "c")
	write(t, file, fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration,
clusters: [{name: prod, kubeconfig: {path: %q}}],
listeners: [{name: local, address: %q, mode: shared, cluster: prod, identify: [bearer]}]}`, kubeconfig, taken.Addr()))
	for _, tc := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"proxy", "--prot=1"}, command.ExitFailure, "unknown flag: --prot, did you mean --port?"},
		{[]string{"run", "--readonly"}, command.ExitUsage, "did you mean --read-only?"},
		{[]string{"proxy", "-x"}, command.ExitFailure, "in -x\n"},
		{[]string{"unrevoke", "alice"}, command.ExitUsage, "did you mean revoke --lift?"},
		{[]string{"logs"}, command.ExitUsage, "did you mean kubectl logs or journalctl"},
		{[]string{"proxy", "--kubeconfig", kubeconfig, "--context=faek"}, command.ExitFailure, `did you mean "fake"?`},
		{[]string{"status", "--control-socket=absent.sock"}, control.ExitNotRunning, "start it with --admin-address="},
		{[]string{"serve", "--config", file}, command.ExitFailure, "already running: kuberelay status --config="},
	} {
		r := execute(t, programCommand(t, "kuberelay", tc.args...))
		if r.code != tc.code || !strings.Contains(r.stderr, tc.want) {
			t.Errorf("%q: %+v, want exit code %d and %q", tc.args, r, tc.code, tc.want)
		}
	}
}

func TestProxyLogsItsContext(t *testing.T) {
	kubeconfig := fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token")
	p := serve(t, programCommand(t, "kuberelay", "proxy", "--port=0", "--kubeconfig", kubeconfig))
	p.signal(os.Kill)
	if r := p.wait(); !strings.Contains(r.stderr, `"context":"fake","cluster":"default"`) {
		t.Errorf("the log does not name the context:\n%s", r.stderr)
	}
}
