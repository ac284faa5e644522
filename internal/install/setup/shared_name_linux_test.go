//go:build slow

package setup

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

func TestEachHostsCertificateHasTheNamesOfAllHosts(t *testing.T) {
	useNames(t)
	h := newHost(t)
	h.Host, h.SharedName = "bastion-1", "K8s.example.org:443"
	first := must(h.run(t))
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), filepath.Join(t.TempDir(), "k")))
	want := func(file, names string) {
		t.Helper()
		l := must(config.Load(file)).Listeners[2]
		if got := strings.Join(must(authority.ReadChain(l.TLS.CertFile))[0].DNSNames, " "); got != names {
			t.Errorf("%s is for %s, want %s", l.TLS.CertFile, got, names)
		}
	}
	want(first.Config, "bastion-1 localhost k8s.example.org")
	want(second.Config, "bastion-2 localhost k8s.example.org")

	edit(t, first.Config, `sharedName: "K8s.example.org:443"`, "sharedName: new.example.org\n  hosts: [\"{host}\", alias.example.org]")
	must(Renew(t.Context(), RenewOptions{Config: first.Config}))
	bundle, _, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2", Replace: true})
	must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(must(bundle, err)), WithConfig: true, ForClients: h.ForClients}))
	want(first.Config, "bastion-1 localhost k8s.example.org new.example.org alias.example.org")
	want(second.Config, "bastion-2 localhost new.example.org alias.example.org")
}
