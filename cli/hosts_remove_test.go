package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestDecisionsNameTheOtherHostUntilItIsRemoved(t *testing.T) {
	testenv.NeedLinux(t, "the approver's user ID")
	key, peers := gossip.NewKey(), []string(nil)
	start := func(name string) *testdaemon.Shared {
		r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
			cfg.Admin.ControlSocket = r.Path("control.sock")
			cfg.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: name, SecretKeyFiles: []string{r.File("gossip.key", key)}, Peers: peers}
			bob := testdaemon.ClientOf(cfg, "bob")
			bob.Grants = append(bob.Grants, config.Grant{Cluster: "test", Credential: "broker", Policy: "all", OnRequest: &config.OnRequest{MaxFor: time.Hour, Approvals: 1, Approvers: testdaemon.Approvers()}})
		})
		peers = []string{r.Daemon.Status().Peers[0].Address}
		return r
	}
	a, b := start("a"), start("b")
	if got := run(t, "kuberelay", "request", "--reason=ticket", "--kubeconfig=/dev/null", "--server=https://"+b.Daemon.Addr("tls").String(),
		"--certificate-authority="+b.File("ca.crt", string(b.CA.PEM)), "--token="+testdaemon.BobToken); got.code != 0 {
		t.Fatalf("request: %+v", got)
	}
	testdaemon.AwaitStatus(t, a.Daemon, "the request", func(s admin.Status) bool { return len(s.Grants) == 1 })
	id := a.Daemon.Status().Grants[0].Request
	for _, c := range []struct{ command, want, not string }{
		{"approve " + id, "  host a (here): applied\n  host b: applied\n", "warning"},
		{"hosts remove c", `there is no host "c"; there are a, b`, "Left to do"},
		{"hosts remove b", "The host still runs", "host b: "},
		{"hosts remove b", "systemctl disable --now kuberelay.socket kuberelay-tls.socket kuberelay-api.socket kuberelay.service\n", "warning"},
		{"hosts remove b", "the credential broker", "warning"},
		{"hosts list", "host b was removed", "warning"},
		{"deny " + id, "  host a (here): applied\n", "host b"},
		{"hosts remove b --undo", "Host b belongs to the installation again.", "Left to do"},
		{"hosts remove b --undo", "nothing changed", "host b: "},
	} {
		got := run(t, "kuberelay", append(strings.Fields(c.command), "--control-socket", a.Path("control.sock"))...)
		if text := got.stdout + got.stderr; !strings.Contains(text, c.want) || strings.Contains(text, c.not) {
			t.Errorf("%s: %+v, want %q and not %q", c.command, got, c.want, c.not)
		}
	}
}
