package e2e

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// A proxy of each release uses hosts of either or both, while these restart in turn.
func TestHostsAndProxiesOfTheLastRelease(t *testing.T) {
	if !longRun {
		t.Skip("builds another release: set KUBERELAY_E2E_LONG=1")
	}
	t.Parallel()
	earlier := lastRelease(t)
	for name, programs := range map[string]struct {
		proxy string
		hosts []string
	}{
		"an earlier proxy":                 {earlier, []string{kuberelay, kuberelay, kuberelay}},
		"an earlier proxy and mixed hosts": {earlier, []string{kuberelay, kuberelay, earlier}},
		"earlier hosts":                    {kuberelay, []string{earlier, earlier, earlier}},
		"mixed hosts":                      {kuberelay, []string{earlier, earlier, kuberelay}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startService(t, newMeshNetwork(t, meshNodes))
			for i, program := range programs.hosts {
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
			r.await("each host has a latency", time.Minute, func(all map[string]upstream) bool {
				for _, n := range s.nodes {
					if all[n.address].HostLatency <= 0 {
						return false
					}
				}
				return true
			})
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
