package e2e

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// A proxy of each release uses hosts of both, while these restart in turn.
func TestHostsAndProxiesOfTheLastRelease(t *testing.T) {
	if !longRun {
		t.Skip("builds another release: set KUBERELAY_E2E_LONG=1")
	}
	t.Parallel()
	earlier := release(t, "v0.11.0")
	for name, programs := range map[string]struct{ proxy, firstHosts string }{
		"an earlier proxy": {earlier, kuberelay},
		"earlier hosts":    {kuberelay, earlier},
	} {
		t.Run(name, func(t *testing.T) {
			s := startService(t, newMeshNetwork(t, meshNodes))
			for i, program := range []string{programs.firstHosts, programs.firstHosts, programs.proxy} {
				n := s.nodes[i]
				n.end(syscall.SIGTERM)
				n.setup.program = program
				n.start(t)
			}
			s.awaitWhole(time.Minute)

			user := s.loads[0]
			s.nodes[0].byToken(user) // writes the kubeconfig
			kubeconfig := "--kubeconfig=" + filepath.Join(user.home, "token.kubeconfig")
			r := startProxyCommand(t, []string{programs.proxy}, kubeconfig, "--policy=round-robin")
			r.awaitAllReady(addresses(s.nodes...), learning)
			f := startTraffic(t, r)
			for _, n := range s.nodes {
				f.watchesAt(t, n)
				n.end(syscall.SIGTERM)
				f.goOn()
				n.start(t)
				r.awaitAllReady(addresses(s.nodes...), learning)
			}
			f.check(t.Context(), t)
		})
	}
}
