package cli

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// requesting is a daemon with bob, whose kubeconfig it returns: he can request everything.
func requesting(t *testing.T) (r *testdaemon.Shared, kubeconfig string) {
	t.Helper()
	r = testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		cfg.StateFile = r.Path("state.json")
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants = append(bob.Grants, config.Grant{Cluster: "test", Credential: "broker", Policy: "all", OnRequest: &config.OnRequest{MaxFor: 4 * time.Hour, Approvals: 1, Approvers: testdaemon.Approvers()}})
	})
	ca := r.File("ca.crt", string(r.CA.PEM))
	kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	write(t, kubeconfig, `apiVersion: v1
kind: Config
current-context: test
clusters:
- {name: test, cluster: {server: "https://`+r.Daemon.Addr("tls").String()+`", certificate-authority: "`+ca+`"}}
- {name: server, cluster: {server: "`+r.Servers[0].URL+`", insecure-skip-tls-verify: true}}
users: [{name: bob, user: {token: `+testdaemon.BobToken+`}}]
contexts:
- {name: test, context: {cluster: test, user: bob}}
- {name: server, context: {cluster: server, user: bob}}
`)
	return r, kubeconfig
}

func TestARequestAndItsApproval(t *testing.T) {
	testenv.NeedLinux(t, "the approver's user ID")
	r, kubeconfig := requesting(t)
	do := func(want string, args ...string) []string {
		t.Helper()
		if args[0] == "request" {
			args = append(args, "--kubeconfig", kubeconfig)
		} else {
			args = append(args, "--control-socket", r.Path("control.sock"))
		}
		got := run(t, "kuberelay", args...)
		found := regexp.MustCompile(want).FindStringSubmatch(got.stdout + got.stderr)
		if found == nil {
			t.Fatalf("%q: %+v, want %s", args, got, want)
		}
		return found
	}
	do(`(?s)^GRANT +CLUSTER +AT MOST +APPROVALS +STATE\nall +test +4h +1 +-\n$`, "request")
	do(`^There are no pending or active access requests`, "requests")
	id := do(`^Requested: all on cluster test for 30m; it has 0 of 1 approval. An operator approves it with: kuberelay approve ([0-9a-f]{10})\n$`,
		"request", "all", "--for=30m", "--reason=ticket 4711")[1]
	do(`waits for approval \(0 of 1\)`, "request")
	do(id+` +bob +test +all +WAITS, 30m, 0 of 1 approval +- +ticket 4711\n$`, "requests")

	waiting := make(chan result)
	go func() {
		waiting <- run(t, "kuberelay", "request", "--reason=again", "--wait", "--kubeconfig", kubeconfig)
	}()
	r.Await("the second request", func() bool {
		g := r.Daemon.Status().Grants
		return len(g) == 1 && g[0].Reason == "again"
	})
	do(`there is no request "`+id+`"; there is `, "approve", id) // it was replaced
	id = r.Daemon.Status().Grants[0].Request
	do(`^bob has all on cluster test until 2`, "approve", id)
	if got := <-waiting; got.code != 0 || !strings.Contains(got.stdout, "\nGranted: all on cluster test, until 2") {
		t.Errorf("--wait: %+v", got)
	}
	do(id+` +bob +test +all +[56][09](m|m..s) left +\S+ +again\n`, "status")
	do(`granted until 2`, "request", "all")
	do(`: to extend it, end it first \(--end\)\n$`, "request", "--reason=more")
	do(`^all on cluster test: ended.\n$`, "request", "--end")
	do(`there is nothing to end`, "request", "--end")
	do(`There is nothing that you could request`, "request", "other")
	do(`Requested: `, "request", "--reason=x")
	do(`^Request [0-9a-f]{10} of bob for policy "all" is refused\.\n$`, "deny", r.Daemon.Status().Grants[0].Request, "--reason=no")
	do(`denied: no\n$`, "request")
	do(`error: --for=5h: at most 4h\n$`, "request", "--reason=x", "--for=5h")
	do(`Requested: `, "request", "--reason=y")
	go func() {
		waiting <- run(t, "kuberelay", "request", "--reason=z", "--wait", "--kubeconfig", kubeconfig)
	}()
	r.Await("the last request", func() bool {
		g := r.Daemon.Status().Grants
		return len(g) == 1 && g[0].Reason == "z"
	})
	id = r.Daemon.Status().Grants[0].Request
	do(`is refused`, "deny", id, "--reason=not during the freeze")
	if got := <-waiting; got.code != 1 || !strings.Contains(got.stderr, "error: request "+id+" was refused: not during the freeze\n") {
		t.Errorf("--wait for what is refused: %+v", got)
	}
	do(`request [0-9a-f]{10} for policy "all" is refused\n`, "status")
	do(`does not respond like a shared listener of kuberelay`, "request", "--context=server")
}

func TestWrongRequests(t *testing.T) {
	for _, c := range []struct {
		want string
		args []string
	}{
		{"--reason is missing", []string{"--for=1h"}},
		{"--reason is missing", []string{"--wait"}},
		{"must be more than zero", []string{"--for=-1h", "--reason=x"}},
		{"--end cannot be combined", []string{"--end", "--reason=x"}},
		{`unexpected argument "b"`, []string{"a", "b"}},
	} {
		if got := run(t, "kuberelay", append([]string{"request"}, c.args...)...); got.code != 2 || !strings.Contains(got.stderr, c.want) {
			t.Errorf("%q: %+v, want %s", c.args, got, c.want)
		}
	}
}
