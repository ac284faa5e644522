//go:build slow && !race

package setup

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// bundleFor2 returns a new bundle of the first host for the second.
func (in *installation) bundleFor2() []byte { return newBundle(in.t, in.on(bastion1), bastion2) }

// renew2 is kuberelay renew on the second host, without --with-config.
func (in *installation) renew2(bundle []byte) (Renewed, error) {
	return Renew(in.t.Context(), RenewOptions{Config: in.on(bastion2), Bundle: bytes.NewReader(bundle)})
}

// forgetVersions makes a host's record one that v0.15.0 writes.
func (in *installation) forgetVersions(host string) {
	write(in.t, in.path(host, history.File), string(history.Record{Position: must(history.Read(in.path(host, ""))).Position}.Encode()))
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
		if filestate.Exists(in.path(bastion2, davesFile)) != edited || mentions(err, davesFile) != edited || in.hasUser(bastion2, "dave") {
			t.Errorf("edited %t: %v", edited, err)
		}
	}
}

func TestARemovalOnTheReceiverBringsNoSecretBack(t *testing.T) {
	in := newInstallation(t)
	in.removeUser(bastion2, "dave")
	must(in.renew2(in.bundleFor2()))
	if err := in.update(bastion1, false); err == nil || in.hasUser(bastion2, "dave") || filestate.Exists(in.path(bastion2, davesFile)) {
		t.Errorf("dave or his credential is back: %v", err)
	}
	in.copyKey(bastion1, bastion2)
	if err := in.update(bastion2, false); err != nil || filestate.Exists(in.path(bastion1, davesFile)) {
		t.Errorf("the removal does not spread: %v", err)
	}
}

func TestAKeptConfigurationGetsNothingOfAnotherUserOrCluster(t *testing.T) {
	in := newInstallation(t)
	in.comment(bastion2, "config.yaml", "stray")
	before := in.read(bastion2, davesFile) + in.read(bastion2, "prod.kubeconfig") + in.read(bastion2, "prod.token")
	edit(t, in.on(bastion1), "commonName: dave", "commonName: another-dave")
	in.storeCredential(bastion1, "of-another-dave")
	editServer(t, in.config, func(s *api.Cluster) { s.CertificateAuthorityData = pki.NewAuthority("other").PEM })
	write(t, in.path(bastion1, "prod.token"), accountToken("other", Lifetime))
	r := must(in.install(bastion2, in.bundleFor2()))
	after := in.read(bastion2, davesFile) + in.read(bastion2, "prod.kubeconfig") + in.read(bastion2, "prod.token")
	if after != before || !slices.Equal(r.Kept.Clients, []string{"dave"}) || !mentions(r.Kept.Files, "prod.kubeconfig") {
		t.Errorf("%q", r)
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

func TestALeftoverFileDoesNotStayInPlaceOfANewToken(t *testing.T) {
	in := newInstallation(t)
	write(t, in.path(bastion1, "new.token"), "new")
	write(t, in.path(bastion2, "new.token"), "left-over")
	edit(t, in.config, jobsFile, "new.token")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "new.token") != "new" {
		t.Error(err)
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
		"another account":                 {own: accountToken("2", Lifetime)},
		"beside an edited kubeconfig":     {editsKubeconfig: true, own: accountToken("1", time.Hour)},
		"an empty one beside that":        {editsKubeconfig: true},
		"a recreated account beside that": {editsKubeconfig: true, own: accountToken("2", time.Hour)},
		"the cluster was replaced there":  {editsKubeconfig: true, own: accountToken("2", time.Hour), kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			write(t, in.path(bastion1, "prod.token"), accountToken("1", Lifetime))
			write(t, in.path(bastion2, "prod.token"), c.own)
			if c.kept {
				editServer(t, in.on(bastion2), func(s *api.Cluster) { s.CertificateAuthorityData = pki.NewAuthority("other").PEM })
			} else if c.editsKubeconfig {
				in.comment(bastion2, "prod.kubeconfig", "own")
			}
			err := in.update(bastion1, false)
			if mentions(err, "prod.kubeconfig") != c.editsKubeconfig || (in.read(bastion2, "prod.token") == c.own) != c.kept {
				t.Error(err)
			}
		})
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

func TestAnOldBundleListsNoRemovedHostAgain(t *testing.T) {
	in := newInstallation(t)
	bundle := in.bundleFor2()
	must(Renew(t.Context(), RenewOptions{
		Config: in.on(bastion2), Bundle: bytes.NewReader(bundle), WithConfig: true, ForClients: contextPerCluster,
		RemovedHosts: []admin.RemovedHost{{Name: bastion3}},
	}))
	if got := in.peersOf(bastion2); !slices.Equal(got, []string{bastion1}) {
		t.Error(got)
	}
}
