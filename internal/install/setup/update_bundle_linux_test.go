//go:build slow

package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAnUpdateAddsNoHostAndSendsOnlyTheLoadedFile(t *testing.T) {
	h, r := firstHost(t)
	bundleFor(t, r.Config, "bastion-2")
	before, cfg := h.files(t), must(config.Load(r.Config))
	sender, running := Sender{r.Config}, loneProcess(cfg.FileHash).status()
	to := hostupdate.Receiver{Name: "bastion-2", Peers: []config.HostPeer{{Name: "bastion-1"}, cfg.Host.Peers[0]}}
	if b := must(hostbundle.Read(bytes.NewReader(must(sender.Bundle(t.Context(), running, to)).Text))); b.Address != "127.0.0.2" || len(b.Peers) != 1 {
		t.Errorf("the bundle is for %s, with the peers %v", b.Address, b.Peers)
	}
	if _, err := sender.Bundle(t.Context(), running, hostupdate.Receiver{Name: "bastion-3"}); !mentions(err, "bastion-3 is no longer in") {
		t.Error(err)
	}
	if _, err := sender.Bundle(t.Context(), loneProcess("0").status(), to); !mentions(err, "not the file that the running") {
		t.Error(err)
	}
	if _, err := sender.Record(t.Context(), history.State{Digest: "earlier"}, nil); !mentions(err, "have just changed") {
		t.Error(err)
	}
	if diff := cmp.Diff(before, h.files(t)); diff != "" {
		t.Error(diff)
	}
}

func TestAnUpdateNamesTheFilesThatItDoesNotSend(t *testing.T) {
	_, r := firstHost(t)
	bundleFor(t, r.Config, "bastion-2")
	key := filepath.Join(t.TempDir(), "gossip.key")
	must(0, os.Rename(r.GossipKey, key))
	edit(t, r.Config, r.GossipKey, key)
	cfg := must(config.Load(r.Config))
	b, err := Sender{r.Config}.Bundle(t.Context(), loneProcess(cfg.FileHash).status(), hostupdate.Receiver{Name: "bastion-2"})
	if err != nil || !mentions(b.Warnings, key+" is not sent") {
		t.Error(b.Warnings, err)
	}
}

func TestAnUpdateThatChangesNothingSucceeds(t *testing.T) {
	_, r := firstHost(t)
	second := must(join(t, bundleFor(t, r.Config, "bastion-2"), t.TempDir())).Config
	company := pki.NewAuthority("company").Issue("bastion", pki.Server("bastion-2"))
	for _, c := range configdir.HostCertificates(must(config.Load(second))) {
		write(t, c.CertFile, string(company.PEM))
	}
	renewed, err := Renew(t.Context(), RenewOptions{
		Config: second, WithConfig: true, Bundle: bytes.NewReader(newBundle(t, r.Config, "bastion-2")),
		ForClients: func(*config.Configuration) ([]byte, error) { return []byte("# for clients"), nil },
	})
	if err != nil || len(renewed.Changes) > 0 {
		t.Error(renewed.Changes, err)
	}
}
