package operator

import (
	"flag"
	"slices"
	"strings"
	"testing"
)

// fault causes a fault on a healthy service of two hosts, and does what the doctor says about it.
type fault struct {
	name string
	run  func(t *testing.T, first, second *host)
}

func healthyService(t *testing.T) (first, second *host) {
	hosts := newHosts(t, 2, kuberelay)
	first, second = hosts[0], hosts[1]
	first.init()
	first.bundle(second)
	second.join()
	first.start()
	second.start()
	first.run("cp $KUBECONFIG ADMIN_KUBECONFIG")
	first.awaitHealth()
	second.awaitHealth()
	return first, second
}

// After each fault, both hosts must be healthy, and the first must start again.
func TestFollowingTheAdvice(t *testing.T) {
	needLongRun(t)
	first, second := healthyService(t)
	for _, f := range slices.Concat(peerFaults, credentialFaults, processFaults, fileFaults()) {
		healed := t.Run(f.name, func(sub *testing.T) {
			first.t, second.t = sub, sub
			f.run(sub, first, second)
			first.awaitHealth()
			first.restart()
			first.awaitHealth()
			second.awaitHealth()
		})
		if !healed {
			first.stop()
			second.stop()
			first, second = healthyService(t)
		}
	}
	if !t.Failed() && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		wantAllAdviceFollowed(t)
	}
}
