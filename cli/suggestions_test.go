package cli

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/workstation/runfiles"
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
		{[]string{"proxy", "--prot=1"}, exitFailure, "unknown flag: --prot, did you mean --port?"},
		{[]string{"run", "--readonly"}, exitUsage, "did you mean --read-only?"},
		{[]string{"proxy", "-x"}, exitFailure, "in -x\n"},
		{[]string{"unrevoke", "alice"}, exitUsage, "did you mean revoke --lift?"},
		{[]string{"logs"}, exitUsage, "did you mean kubectl logs or journalctl"},
		{[]string{"proxy", "--kubeconfig", kubeconfig, "--context=faek"}, exitFailure, `did you mean "fake"?`},
		{[]string{"status", "--control-socket=absent.sock"}, exitNotRunning, "start it with --admin-address="},
		{[]string{"serve", "--config", file}, exitFailure, "already running: kuberelay status --config="},
	} {
		r := execute(t, command(t, "kuberelay", tc.args...))
		if r.code != tc.code || !strings.Contains(r.stderr, tc.want) {
			t.Errorf("%q: %+v, want exit code %d and %q", tc.args, r, tc.code, tc.want)
		}
	}
}

func TestProxyLogsItsContext(t *testing.T) {
	kubeconfig := fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token")
	p := serve(t, command(t, "kuberelay", "proxy", "--port=0", "--kubeconfig", kubeconfig))
	p.signal(os.Kill)
	if r := p.wait(); !strings.Contains(r.stderr, `"context":"fake","cluster":"default"`) {
		t.Errorf("the log does not name the context:\n%s", r.stderr)
	}
}

func TestStatusSaysWhetherThereIsFailover(t *testing.T) {
	for _, line := range []string{"failover between 3 API servers", "no failover: one address only"} {
		s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Failover: line}}}
		if got := statusTable(s, time.Now(), false); !strings.Contains(got, "Cluster prod has "+line+".\n") {
			t.Errorf("want %q in:\n%s", line, got)
		}
	}
}

func TestNestedRunNamesTheOuterRestrictions(t *testing.T) {
	t.Setenv(runfiles.Variable, "prod --read-only")
	var o runOptions
	if got := o.describePermissions(); !strings.Contains(got, "prod --read-only") || strings.Contains(got, "all of") {
		t.Errorf("nested: %q", got)
	}
	o.conn.kubeconfig = "another"
	if got := o.describePermissions(); got != "all of your permissions" {
		t.Errorf("with --kubeconfig: %q", got)
	}
}
