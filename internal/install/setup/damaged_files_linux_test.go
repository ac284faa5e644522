//go:build slow && !race

package setup

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestATokenThatTheClusterRefusesStopsNoUpdate(t *testing.T) {
	in := newInstallation(t)
	good := in.read(bastion2, "prod.token")
	in.api.Handle("GET /api", fakeapi.Text(401, ""))
	write(t, in.path(bastion1, "prod.token"), "revoked")
	in.addUser(bastion1, "ci")
	r := must(in.install(bastion2, in.bundleFor2()))
	if !mentions(r.Failures, "prod.token is kept") || in.read(bastion2, "prod.token") != good || !in.hasUser(bastion2, "ci") {
		t.Errorf("%q", r)
	}
}

func TestDamageIsLeftOutAndRepaired(t *testing.T) {
	for _, name := range []string{davesFile, "prod.kubeconfig", "gossip.key", "issuer.crt", configdir.PortsFile, configdir.StartsFile} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			in.addUser(bastion1, "ci")
			write(t, in.path(bastion1, configdir.PortsFile), `{"8002": "staging"}`)
			write(t, in.path(bastion1, "issuer.crt"), string(pki.NewAuthority("issuer").PEM))
			edit(t, in.config, "\npolicies:", "\nissuers: [{name: i, url: https://i.example.org, audience: k, caFile: "+
				in.path(bastion1, "issuer.crt")+"}]\npolicies:")
			must(0, in.update(bastion1, false))
			good := in.read(bastion1, name)

			in.cutShort(bastion1, name)
			in.comment(bastion1, "config.yaml", "the rest")
			err := in.update(bastion1, false)
			if !mentions(err, name+" is damaged") || in.read(bastion2, name) != good || !mentions(in.read(bastion2, "config.yaml"), "the rest") {
				t.Errorf("on the sender: %v", err)
			}
			write(t, in.path(bastion1, name), good)
			in.cutShort(bastion2, name)
			if err := in.update(bastion1, false); err != nil || in.read(bastion2, name) != good {
				t.Errorf("on the receiver: %v", err)
			}
		})
	}
}

func TestADamagedTokenConcernsItsKubeconfig(t *testing.T) {
	in := newInstallation(t)
	good := in.read(bastion1, "prod.token")
	in.comment(bastion2, "prod.kubeconfig", "own")
	write(t, in.path(bastion2, "prod.token"), "\x00\x00")
	if err := in.update(bastion1, false); !mentions(err, "prod.kubeconfig") || in.read(bastion2, "prod.token") != good {
		t.Errorf("the token is not repaired, or the edit beside it is lost: %v", err)
	}
	in.comment(bastion1, "prod.kubeconfig", "of another cluster")
	write(t, in.path(bastion1, "prod.token"), "")
	if err := in.update(bastion1, false); !mentions(err, "prod.token is damaged") || mentions(in.read(bastion3, "prod.kubeconfig"), "another") {
		t.Errorf("a kubeconfig is sent without its token: %v", err)
	}
}

func TestAWrongModeIsNoDamage(t *testing.T) {
	in := newInstallation(t)
	in.storeCredential(bastion2, "only-here")
	must(0, os.Chmod(in.path(bastion2, davesFile), 0o644))
	if err := in.update(bastion1, false); !mentions(err, davesFile) || !mentions(in.read(bastion2, davesFile), "only-here") {
		t.Error(err)
	}
}

func TestAHostJoinsWithoutOneUsersDamagedCredential(t *testing.T) {
	in := newInstallation(t)
	in.cutShort(bastion1, davesFile)
	bundle, added, err := add(t, AddOptions{Config: in.on(bastion1), Name: "127.0.0.4"})
	if err != nil || !mentions(added.LeftOut, davesFile) || mentions(added.Warnings, davesFile) {
		t.Fatalf("%v, %v", added, err)
	}
	if joined, err := join(t, bundle, t.TempDir()); err != nil || !mentions(joined.Warnings, davesFile+" is missing") {
		t.Error(joined.Warnings, err)
	}
}

func TestAHostOfV015GetsNoBundleThatDeletesItsStartingClusters(t *testing.T) {
	in := newInstallation(t)
	write(t, in.path(bastion1, configdir.StartsFile), "{")
	running := loneProcess(history.HashOfFile(in.on(bastion1))).status()
	if _, err := (Sender{in.config}).Bundle(t.Context(), running, hostupdate.Receiver{Name: bastion2}); !mentions(err, configdir.StartsFile) {
		t.Error(err)
	}
}

func TestATokenThatIsCutShortReplacesNoWholeOne(t *testing.T) {
	for _, name := range []string{davesFile, jobsFile, "prod.token"} {
		in := newInstallation(t)
		in.storeCredential(bastion1, "a-token-that-is-long-enough")
		write(t, in.path(bastion1, "prod.token"), "another-one-that-is")
		must(0, in.update(bastion1, false))
		good := in.read(bastion1, name)
		write(t, in.path(bastion1, name), good[:len(good)-3])
		if err := in.update(bastion1, false); err == nil || in.read(bastion2, name) != good {
			t.Errorf("%s spreads: %v", name, err)
		}
		write(t, in.path(bastion1, name), good)
		write(t, in.path(bastion2, name), good[:len(good)-4])
		if err := in.update(bastion1, false); err != nil || in.read(bastion2, name) != good {
			t.Errorf("%s is not repaired: %v", name, err)
		}
	}
}

func TestABundleLeavesOutAKubeconfigThatHasLostItsKeptContext(t *testing.T) {
	in := newInstallation(t)
	must(new(keptcontext.Saver).Save(must(config.Load(in.on(bastion1))).KeptContexts))
	write(t, in.path(bastion1, davesFile), "")
	bundle, added, err := add(t, AddOptions{Config: in.config, Name: bastion2, Replace: true})
	if bundle == nil || len(added.LeftOut) != 1 {
		t.Error(added, err)
	}
}
