package setup

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/cli/hostupdate"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// bundleFor2 returns a new bundle of the first host for the second.
func (in *installation) bundleFor2() []byte { return newBundle(in.t, in.on(bastion1), bastion2) }

// renew2 is kuberelay renew on the second host, without --with-config.
func (in *installation) renew2(bundle []byte) (Renewed, error) {
	return Renew(in.t.Context(), RenewOptions{Config: in.on(bastion2), Bundle: bytes.NewReader(bundle)})
}

func TestAHostKeepsItsEditAndTakesTheRest(t *testing.T) {
	in := newInstallation(t)
	in.addUser(bastion1, "leaver")
	must(0, in.update(bastion1, false))
	in.comment(bastion2, "config.yaml", "stray")
	in.removeUser(bastion1, "leaver")
	key := in.rotateGossipKey(bastion1)

	r := must(in.install(bastion2, in.bundleFor2()))
	if fmt.Sprint(r.Kept) != fmt.Sprint(history.Kept{Files: []string{in.config}, Clients: []string{"leaver"}}) || in.read(bastion2, "gossip.key") != key {
		t.Errorf("it has kept %v, or lacks the new key", r.Kept)
	}
	if err := in.update(bastion1, false); !mentions(err, "--force bastion-2") || in.hasUser(bastion3, "leaver") {
		t.Errorf("the third host is not updated, or the advice is missing: %v", err)
	}
	in.copyKey(bastion1, bastion2)
	if err := in.update(bastion2, false, bastion3); refusers(err) == nil {
		t.Errorf("a host that has taken only part of an update is not refused: %v", err)
	}
	must(0, in.update(bastion1, true, bastion2))
	if err := in.update(bastion1, false); err != nil || in.hasUser(bastion2, "leaver") {
		t.Error(err)
	}
}

func TestARemovedUsersFileIsDeletedOnlyIfTheSenderHasHadIt(t *testing.T) {
	for _, edited := range []bool{false, true} {
		in := newInstallation(t)
		if edited {
			in.storeCredential(bastion2, "only-here")
		}
		in.removeUser(bastion1, "dave")
		err := in.update(bastion1, false)
		if fileExists(in.path(bastion2, davesFile)) != edited || mentions(err, davesFile) != edited || in.hasUser(bastion2, "dave") {
			t.Errorf("edited %t: %v", edited, err)
		}
	}
}

func TestARemovalOnTheReceiverBringsNoSecretBack(t *testing.T) {
	in := newInstallation(t)
	in.removeUser(bastion2, "dave")
	must(in.renew2(in.bundleFor2()))
	if err := in.update(bastion1, false); err == nil || in.hasUser(bastion2, "dave") || fileExists(in.path(bastion2, davesFile)) {
		t.Errorf("dave or his credential is back: %v", err)
	}
	in.copyKey(bastion1, bastion2)
	if err := in.update(bastion2, false); err != nil || fileExists(in.path(bastion1, davesFile)) {
		t.Errorf("the removal does not spread: %v", err)
	}
}

func TestABundleByHandKeepsAStoredCredential(t *testing.T) {
	in := newInstallation(t)
	in.storeCredential(bastion2, "only-here")
	if r := must(in.renew2(in.bundleFor2())); len(r.Kept.Files) != 1 || r.Report != nil || !mentions(in.read(bastion2, davesFile), "only-here") {
		t.Errorf("%q", r)
	}
}

func TestARestoredSenderRenewsOnlyCertificatesByHand(t *testing.T) {
	in := newInstallation(t)
	restore := in.backUp(bastion1)
	in.removeUser(bastion1, "dave")
	write(t, in.path(bastion1, jobsFile), "second")
	must(0, in.update(bastion1, false))
	restore()
	r := must(in.renew2(in.bundleFor2()))
	if len(r.Changes) != 2 || !mentions(r.Changes, "tls.crt") || !mentions(r.Warnings, "only the certificates are taken") {
		t.Errorf("%q", r)
	}
}

func TestWhoseCopyOfAJobsTokenStays(t *testing.T) {
	expired, valid := accountToken("7", -time.Hour), accountToken("7", time.Hour)
	for name, c := range map[string]struct{ sender, receiver, want string }{
		"only the receiver's is renewed": {"first", "own", "own"},
		"both are renewed":               {"second", "own", "second"},
		"the receiver's has expired":     {"first", expired, "first"},
		"the receiver's is empty":        {"first", "", "first"},
		"the receiver's is cut short":    {"first", "fir", "first"},
		"the sender's has expired":       {expired, valid, valid},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			write(t, in.path(bastion1, jobsFile), c.sender)
			write(t, in.path(bastion2, jobsFile), c.receiver)
			r := must(in.install(bastion2, in.bundleFor2()))
			if in.read(bastion2, jobsFile) != c.want || !r.Kept.IsEmpty() || mentions(r.Warnings, jobsFile) != (c.want != c.sender) {
				t.Errorf("%q", r)
			}
		})
	}
}

func TestACertificateStaysWithItsKey(t *testing.T) {
	in := newInstallation(t)
	issue := func(host string) (key string) {
		pair := must(must(authority.New()).Client("job", time.Hour))
		write(t, in.path(host, "job.crt"), string(pair.Certificate))
		write(t, in.path(host, "job.key"), string(pair.Key))
		return string(pair.Key)
	}
	key := issue(bastion1)
	edit(t, in.config, "tokenFile: "+in.path(bastion1, jobsFile),
		fmt.Sprintf("clientCertificate: {certFile: %s, keyFile: %s}", in.path(bastion1, "job.crt"), in.path(bastion1, "job.key")))
	must(0, in.update(bastion1, false))

	issue(bastion2)
	in.comment(bastion1, "job.crt", "renewed with the same key")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "job.key") != key {
		t.Errorf("the sender's certificate comes without its key: %v", err)
	}
	issue(bastion1)
	write(t, in.path(bastion1, "job.crt"), "")
	if err := in.update(bastion1, false); !mentions(err, "job.crt is damaged") || in.read(bastion2, "job.key") != key {
		t.Errorf("the sender's key comes without its certificate: %v", err)
	}
}

func TestAClustersTokenIsNoEdit(t *testing.T) {
	for name, c := range map[string]struct {
		editsKubeconfig bool
		own             string
		kept            bool
	}{
		"another account":                {own: accountToken("2", Lifetime)},
		"beside an edited kubeconfig":    {editsKubeconfig: true, own: accountToken("1", time.Hour)},
		"the cluster was replaced there": {editsKubeconfig: true, own: accountToken("2", time.Hour), kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			write(t, in.path(bastion1, "prod.token"), accountToken("1", Lifetime))
			write(t, in.path(bastion2, "prod.token"), c.own)
			if c.editsKubeconfig {
				in.comment(bastion2, "prod.kubeconfig", "own")
			}
			err := in.update(bastion1, false)
			if mentions(err, "prod.kubeconfig") != c.editsKubeconfig || (in.read(bastion2, "prod.token") == c.own) != c.kept {
				t.Error(err)
			}
		})
	}
}

func TestATokenThatTheClusterRefusesStopsNoUpdate(t *testing.T) {
	in := newInstallation(t)
	good := in.read(bastion2, "prod.token")
	in.api.Handle("GET /api", fakeapi.Text(401, ""))
	write(t, in.path(bastion1, "prod.token"), good[:len(good)/2])
	in.addUser(bastion1, "ci")
	r := must(in.install(bastion2, in.bundleFor2()))
	if !mentions(r.Failures, "prod.token is kept") || in.read(bastion2, "prod.token") != good || !in.hasUser(bastion2, "ci") {
		t.Errorf("%q", r)
	}
}

func TestDamageIsLeftOutAndRepaired(t *testing.T) {
	for _, name := range []string{davesFile, "prod.kubeconfig", "gossip.key", "issuer.crt", portsFile, startsFile} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			in.addUser(bastion1, "ci")
			write(t, in.path(bastion1, portsFile), `{"8002": "staging"}`)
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
	write(t, in.path(bastion1, startsFile), "{")
	running := loneProcess(hashOfFile(in.on(bastion1))).status()
	if _, err := (Sender{in.config}).Bundle(t.Context(), running, hostupdate.Receiver{Name: bastion2}); !mentions(err, startsFile) {
		t.Error(err)
	}
}

func TestAHostKeepsAPeerThatTheSenderHasNeverHad(t *testing.T) {
	in := newInstallation(t)
	restore := in.backUp(bastion1)
	bundleFor(t, in.on(bastion1), "127.0.0.4")
	must(0, in.update(bastion1, false, bastion2))
	restore()
	if err := in.update(bastion1, false); !mentions(err, "hosts add --replace 127.0.0.4") || !slices.Contains(in.peersOf(bastion2), "127.0.0.4") {
		t.Fatal(err)
	}
	bundle := in.bundleFor2()
	r := must(Renew(t.Context(), RenewOptions{
		Config: in.on(bastion2), Bundle: bytes.NewReader(bundle), WithConfig: true, ForClients: contextPerCluster,
		RemovedHosts: []admin.RemovedHost{{Name: "127.0.0.4"}},
	}))
	if !r.Kept.IsEmpty() || slices.Contains(in.peersOf(bastion2), "127.0.0.4") {
		t.Errorf("it keeps a removed host: %q", r)
	}
}

func TestAConfigurationThatAToolHasDeployedToBothIsNoEdit(t *testing.T) {
	in := newInstallation(t)
	for _, host := range threeHosts {
		in.comment(host, "config.yaml", "deployed")
	}
	in.addUser(bastion1, "ci")
	if err := in.update(bastion1, false); err != nil {
		t.Error(err)
	}
}

func TestTheFirstUpdateAfterAnUpgradeOverwrites(t *testing.T) {
	in := newInstallation(t)
	for _, host := range threeHosts { // as v0.15.0 writes it
		write(t, in.path(host, history.File), string(history.Record{Position: must(history.Read(in.path(host, ""))).Position}.Encode()))
	}
	for i, wantKept := range []bool{false, true} {
		in.comment(bastion2, "config.yaml", fmt.Sprint("edit ", i))
		if err := in.update(bastion1, false); (err != nil) != wantKept || strings.Contains(in.read(bastion2, "config.yaml"), "# edit") != wantKept {
			t.Errorf("update %d: %v", i, err)
		}
	}
	fromV015 := changeBundle(in.bundleFor2(), func(b *bundle) { b.Versions = nil })
	if r := must(in.install(bastion2, fromV015)); !r.Kept.IsEmpty() || must(history.Read(in.dir)).Versions != nil {
		t.Errorf("a bundle of v0.15.0 does not overwrite, or the host's versions outlast it: %q", r)
	}
}

func TestAWrongClockTakesNoHostDown(t *testing.T) {
	for _, offset := range []time.Duration{2 * time.Hour, -2 * Lifetime} {
		in := newInstallation(t)
		in.addUser(bastion1, "ci")
		r := must(in.install(bastion2, in.withClock(bastion1, in.bundleFor2(), offset)))
		if !in.hasValidCertificate(bastion2) || !in.hasUser(bastion2, "ci") || !mentions(r.Failures, "correct the clock") {
			t.Errorf("%v: %q", offset, r)
		}
	}
}

func TestACorrectedClockBlocksNoUpdate(t *testing.T) {
	in := newInstallation(t)
	must(in.install(bastion2, in.withClock(bastion1, in.bundleFor2(), 45*time.Minute)))
	ahead := in.read(bastion2, "tls.crt")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "tls.crt") != ahead {
		t.Errorf("without changes: %v", err)
	}
	in.addUser(bastion1, "ci")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "tls.crt") == ahead {
		t.Errorf("with a change: %v", err)
	}
}

func TestTheCostOfAnUpdateIsLinear(t *testing.T) {
	cost := func(credentials int) (allocations float64, size int) {
		in := newInstallation(t)
		var entries strings.Builder
		for i := range credentials {
			pair := must(must(authority.New()).Client("job", time.Hour))
			path := in.path(bastion1, fmt.Sprintf("job-%03d.pem", i))
			write(t, path, string(pair.Certificate)+string(pair.Key))
			fmt.Fprintf(&entries, "- {name: job-%d, clientCertificate: {certFile: %s, keyFile: %[2]s}}\n", i, path)
		}
		edit(t, in.config, "- {name: job,", entries.String()+"- {name: job,")
		allocations = testing.AllocsPerRun(1, func() { must(0, in.update(bastion1, false, bastion2)) })
		return allocations, len(in.read(bastion2, history.File))
	}
	fewAllocations, fewBytes := cost(25)
	manyAllocations, manyBytes := cost(200)
	if manyAllocations > 8*fewAllocations || manyBytes > 8*fewBytes {
		t.Errorf("8 times the files take %.1f times the allocations, and %d bytes for %d", manyAllocations/fewAllocations, manyBytes, fewBytes)
	}
}
