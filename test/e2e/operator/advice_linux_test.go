package operator

import (
	"flag"
	"strings"
	"testing"
)

// fault causes a fault on a healthy service of two hosts, and does what the doctor says about it.
type fault struct {
	name string
	run  func(t *testing.T, first, second *host)
}

// After each fault, both hosts must be healthy, and the first must start again.
func TestFollowingTheAdvice(t *testing.T) {
	hosts := newHosts(t, 2, kuberelay)
	first, second := hosts[0], hosts[1]
	first.init()
	// As with the package, what the daemon writes has directories of its own.
	for file, dir := range map[string]string{"state.json": "state", "audit.jsonl": "log", "admin.sock": "run", "api.sock": "api"} {
		first.edit("config.yaml", "/"+file, "/"+dir+"/"+file)
	}
	first.bundle(second)
	second.join()
	for _, h := range hosts {
		h.run("cd $DIR; install -d -o $DAEMON -g $DAEMON state log run api")
		h.start()
	}
	first.run("cp $KUBECONFIG ADMIN_KUBECONFIG")
	first.awaitHealth()
	second.awaitHealth()

	for _, faults := range [][]fault{fileFaults(), processFaults, credentialFaults, peerFaults} {
		for _, f := range faults {
			healed := t.Run(f.name, func(sub *testing.T) {
				first.t, second.t = sub, sub
				defer func() { first.t, second.t = t, t }()
				f.run(sub, first, second)
				first.awaitHealth()
				first.restart()
				first.awaitHealth()
				second.awaitHealth()
			})
			if !healed {
				return // the next fault needs a healthy service
			}
		}
	}
	if !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		wantAllAdviceFollowed(t)
	}
}
