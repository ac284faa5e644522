package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// earlierReleases write files that the long form upgrades. Each must have kuberelay join, so none is before v0.3.0.
var earlierReleases = []string{
	"v0.3.0", "v0.6.0", "v0.7.0", "v0.8.0", "v0.9.0", "v0.10.0", "v0.11.0", "v0.12.0", "v0.13.0", "v0.14.0",
}

func TestWhatAnEarlierReleaseWroteStillWorks(t *testing.T) {
	last, err := lab.LastRelease()
	must(t, err)
	versions := []string{last}
	if longRun {
		versions = append(versions, earlierReleases...)
	}
	for _, version := range versions {
		t.Run(version, func(t *testing.T) { upgradeFrom(t, version, version == last) })
	}
}

// upgradeFrom upgrades three hosts whose files a release wrote. If mixed is set, one host keeps running that release.
// The release is built from git's history, unless KUBERELAY_E2E_JOIN_RELEASE names its program.
func upgradeFrom(t *testing.T, version string, mixed bool) {
	built := os.Getenv("KUBERELAY_E2E_JOIN_RELEASE")
	if built == "" {
		built = filepath.Join(t.TempDir(), "kuberelay")
		must(t, lab.BuildRelease(t.Context(), version, built))
	}
	release, err := install(version, built)
	must(t, err)
	hosts := newHosts(t, 3, release)
	upgraded, old, joined := hosts[0], hosts[1], hosts[2]
	upgraded.init()
	upgraded.bundle(old)
	upgraded.bundle(joined)
	old.join()
	upgraded.start()
	upgraded.run("kuberelay kubeconfig $CONFIG --client=alice > alice.kubeconfig; kuberelay kubeconfig $CONFIG --client=bob > bob.kubeconfig; kuberelay revoke $CONFIG bob")
	upgraded.stop()

	// The revocation is only in the state file, since no other host has run yet.
	upgraded.program, joined.program = kuberelay, kuberelay
	if !mixed {
		old.program = kuberelay
	}
	upgraded.start()
	old.start()
	joined.join()
	joined.start()
	allow := func(user string, want bool) {
		t.Helper()
		answer := map[bool]string{true: `"name":"default"`, false: "revoked"}[want]
		for _, h := range hosts {
			h.awaitOutput("kubectl --kubeconfig="+user+".kubeconfig --server=https://"+h.address+":8443 get --raw=/api/v1/namespaces/default", answer)
		}
	}
	allow("alice", true)
	allow("bob", false)
	upgraded.awaitHealth()
	joined.awaitHealth()

	for i, h := range hosts {
		revocation := h.run("kuberelay revoke $CONFIG alice")
		allow("alice", false)
		lift := hosts[(i+1)%len(hosts)].run("kuberelay revoke $CONFIG --lift alice")
		allow("alice", true)
		if out := revocation + lift; strings.Contains(out, "no response") || strings.Contains(out, "no answer") {
			t.Errorf("not all hosts have confirmed:\n%s%s", revocation, lift)
		}
	}

	// Each release renews from the other's bundle, and this one's commands operate the other's daemon.
	upgraded.run("kuberelay hosts add $CONFIG --replace " + old.address + " > new.bundle")
	old.run("kuberelay renew $CONFIG new.bundle")
	upgraded.run(old.program + " hosts add $CONFIG --replace " + joined.address + " > old.bundle")
	joined.run("kuberelay renew $CONFIG old.bundle")
	old.run(kuberelay + " reload $CONFIG; " + kuberelay + " status $CONFIG; " + kuberelay + " doctor $CONFIG")
	allow("alice", true)
	allow("bob", false)

	// A state file may have only a hash of bob's name. The upgraded host adds the name, which the other hosts
	// need once they have neither his client nor their state.
	for _, h := range hosts {
		h.run(`sed -i 's/"bob"/"robert"/g; s/uid: 61242/uid: 61243/' $DIR/config.yaml; kuberelay reload $CONFIG`)
	}
	for _, h := range []*host{old, joined} {
		h.stop()
		h.run("rm $DIR/state/state.json")
		h.start()
		h.awaitOutput("tr -d ' ' < $DIR/state/state.json", `"client":"bob"`)
	}
}
