package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAnApproverUsesTheirKubeconfig(t *testing.T) {
	r, kubeconfig := requesting(t)
	r.Reload(func(cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "bob").Grants[1].OnRequest.Approvers = map[string][]string{"client:alice": {}}
	})
	run(t, "kuberelay", "request", "--reason=ticket", "--kubeconfig", kubeconfig)
	id, alice := r.Daemon.Status().Grants[0].Request, "--token="+testdaemon.AliceToken
	type step struct {
		args []string
		code int
		want string
	}
	steps := []step{
		{[]string{"requests", "--context=test"}, 0, "There is no request or grant of which you are an approver."},
		{[]string{"requests", alice}, 0, id + "   bob"},
		{[]string{"approve", id, alice, "--control-socket=/x"}, command.ExitUsage, "cannot be combined"},
		{[]string{"approve", id, "--context=none"}, command.ExitFailure, `context "none" does not exist`},
		{[]string{"approve", id, alice}, 0, "bob has all on cluster test until"},
		{[]string{"deny", id, alice, "--reason=enough"}, 0, "bob no longer has all"},
	}
	if _, err := os.Stat("/run/kuberelay/admin.sock"); err != nil { // no kuberelay is installed here
		steps = append(steps, step{[]string{"approve", id}, command.ExitFailure, "there is no such request of which bob is an approver"})
	}
	for _, c := range steps {
		cmd := programCommand(t, "kuberelay", c.args...)
		cmd.Env = append(cmd.Env, "KUBECONFIG="+kubeconfig)
		if got := execute(t, cmd); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
			t.Errorf("%q: %+v, want %d and %q", c.args, got, c.code, c.want)
		}
	}
}
