package setup

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// authorityFiles are those that a new authority replaces, in that order.
var authorityFiles = []string{authority.KeyFile, "tls.key", "tls.crt", "relay.key", "relay.crt", configdir.ClientKubeconfig, authority.CertFile}

func beside(file, name string) string { return filepath.Join(filepath.Dir(file), name) }

func contents(file string) map[string]string {
	all := make(map[string]string)
	for _, name := range authorityFiles {
		if text, err := os.ReadFile(beside(file, name)); err == nil {
			all[name] = string(text)
		}
	}
	return all
}

// withLocalKubeconfig gives a host a kubeconfig for its own users, which trusts the authority.
func withLocalKubeconfig(t *testing.T, file string) string {
	k := api.Config{Clusters: map[string]*api.Cluster{"prod": {Server: "https://localhost", CertificateAuthorityData: must(os.ReadFile(beside(file, authority.CertFile)))}}}
	write(t, beside(file, configdir.ClientKubeconfig), string(must(clientcmd.Write(k))))
	return file
}

func twoHosts(t *testing.T) (first, second string) {
	_, r := firstHost(t)
	joined := must(join(t, bundleFor(t, r.Config, "bastion-2"), t.TempDir()))
	return withLocalKubeconfig(t, r.Config), withLocalKubeconfig(t, joined.Config)
}

func newCA(t *testing.T, file string, bundle []byte) (Renewed, error) {
	o := RenewOptions{Config: file, NewAuthority: true}
	if bundle != nil {
		o.Bundle = bytes.NewReader(bundle)
	}
	return Renew(t.Context(), o)
}

// wantOnly fails unless a host can start, trusts only the authority, and has nothing left of before.
func wantOnly(t *testing.T, file string, a *authority.Authority, before map[string]string) {
	t.Helper()
	current := contents(file)
	for name, text := range current {
		if text == before[name] {
			t.Errorf("%s is unchanged", name)
		}
	}
	local := must(clientcmd.Load([]byte(current[configdir.ClientKubeconfig]))).Clusters["prod"].CertificateAuthorityData
	if want := string(a.Pair().Certificate); current[authority.CertFile] != want || string(local) != want {
		t.Errorf("the host trusts\n%sand its users\n%swant\n%s", current[authority.CertFile], local, want)
	}
	cfg := must(config.Load(file))
	for _, c := range configdir.HostCertificates(cfg) {
		leaf := must(tls.LoadX509KeyPair(c.CertFile, c.KeyFile)).Leaf
		if !a.Issued(leaf) || !c.Relay && leaf.VerifyHostname(cfg.Host.Name) != nil {
			t.Errorf("%s is for %v, from %s", c.CertFile, leaf.DNSNames, leaf.Issuer)
		}
	}
}

func TestANewAuthorityReachesEveryHost(t *testing.T) {
	first, second := twoHosts(t)
	before, beforeSecond := contents(first), contents(second)
	must(newCA(t, first, nil))
	a := must(authority.Load(filepath.Dir(first)))
	wantOnly(t, first, a, before)

	bundle := newBundle(t, first, "bastion-2")
	if _, err := Renew(t.Context(), RenewOptions{Config: second, Bundle: bytes.NewReader(bundle)}); err == nil || !strings.Contains(err.Error(), "add --new-authority") {
		t.Errorf("without the flag: %v", err)
	}
	for range 2 {
		if r, err := newCA(t, second, bundle); err != nil || r.Warnings != nil {
			t.Fatalf("%q, %v", r, err)
		}
		wantOnly(t, second, a, beforeSecond)
	}
}

func TestANewAuthorityCanBeRepeatedAfterEachFile(t *testing.T) {
	first, second := twoHosts(t)
	for done := 1; done < len(authorityFiles); done++ {
		interrupted := func(file string, bundle []byte) (before map[string]string) {
			before = contents(file)
			must(newCA(t, file, bundle))
			for _, name := range authorityFiles[done:] {
				write(t, beside(file, name)+".renewed", "left by the crash")
				write(t, beside(file, name), before[name])
			}
			return before
		}
		before := interrupted(first, nil)
		if _, _, err := add(t, AddOptions{Config: first, Name: "bastion-3"}); err == nil || !strings.Contains(err.Error(), "was interrupted, run it again") {
			t.Errorf("after %d files, adding a host: %v", done, err)
		}
		must(newCA(t, first, nil))
		wantOnly(t, first, must(authority.Load(filepath.Dir(first))), before)

		before = interrupted(second, newBundle(t, first, "bastion-2"))
		must(newCA(t, first, nil)) // the operator begins anew
		must(newCA(t, second, newBundle(t, first, "bastion-2")))
		wantOnly(t, second, must(authority.Load(filepath.Dir(first))), before)
	}
}

func TestANewAuthorityNeedsNoOldKey(t *testing.T) {
	first, second := twoHosts(t)
	before := contents(first)
	os.Remove(beside(first, authority.KeyFile))
	must(newCA(t, first, nil))
	wantOnly(t, first, must(authority.Load(filepath.Dir(first))), before)

	write(t, beside(second, authority.KeyFile), before[authority.KeyFile])
	if r := must(newCA(t, second, newBundle(t, first, "bastion-2"))); len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "former CA: delete it") {
		t.Errorf("with the old key on a further host: %q", r.Warnings)
	}
	if _, err := newCA(t, second, nil); err == nil || !strings.Contains(err.Error(), "cannot write bundles") {
		t.Errorf("on a host with another directory: %v", err)
	}
}

func TestABundleDoesNotBringAnOlderAuthorityBack(t *testing.T) {
	first, second := twoHosts(t)
	write(t, beside(second, authority.CertFile), string(pki.NewAuthority("later", pki.From(time.Now())).PEM))
	if _, err := newCA(t, second, newBundle(t, first, "bastion-2")); err == nil || !strings.Contains(err.Error(), "may be the stolen one") {
		t.Errorf("error %v", err)
	}
}

func TestANewAuthorityLeavesOtherAuthoritiesAlone(t *testing.T) {
	first, _ := twoHosts(t)
	company, clients := pki.NewAuthority("company"), beside(first, "clients.crt")
	write(t, clients, string(company.PEM)+contents(first)[authority.CertFile])
	edit(t, first, "clientCAFile: "+strconv.Quote(beside(first, authority.CertFile)), "clientCRLFile: /list, clientCAFile: "+clients)
	own := company.Issue("listener", pki.Server("bastion-1"))
	write(t, beside(first, "tls.crt"), string(own.PEM)+string(company.PEM))

	r := must(newCA(t, first, nil))
	successor := leafOf(must(authority.Load(filepath.Dir(first))).Pair().Certificate)
	if got := must(authority.ReadChain(clients)); !slices.EqualFunc(got, []*x509.Certificate{successor, company.Certificate}, (*x509.Certificate).Equal) {
		t.Errorf("the listener trusts %d authorities, want the new one and the company's", len(got))
	}
	if !strings.HasPrefix(contents(first)["tls.crt"], string(own.PEM)) || len(r.Warnings) < 2 ||
		!strings.Contains(r.Warnings[0], "was not written by kuberelay") || !strings.Contains(r.Warnings[1], "/list needs a revocation list") {
		t.Errorf("the company's certificate was replaced, or the warnings are %q", r.Warnings)
	}

	before := contents(first)
	os.Remove(clients)
	if _, err := newCA(t, first, nil); err == nil || contents(first)[authority.KeyFile] != before[authority.KeyFile] {
		t.Errorf("with a file that cannot be read: %v", err)
	}
}
