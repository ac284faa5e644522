//go:build slow

package setup

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func loadKubeconfig(path string) clientcmd.ClientConfig {
	return clientcmd.NewDefaultClientConfig(*must(clientcmd.LoadFromFile(path)), nil)
}

func editServer(t *testing.T, config string, change func(*api.Cluster)) {
	k := must(clientcmd.LoadFromFile(beside(config, "prod.kubeconfig")))
	change(k.Clusters["prod"])
	write(t, beside(config, "prod.kubeconfig"), string(must(clientcmd.Write(*k))))
}

func renewSecond(t *testing.T, first, second string) Renewed {
	return must(Renew(t.Context(), RenewOptions{Config: second, Bundle: bytes.NewReader(newBundle(t, first, "bastion-2"))}))
}

func TestBothHostsFollowARotationOfTheClustersCA(t *testing.T) {
	older := pki.NewAuthority("older", pki.From(time.Now().AddDate(-1, 0, 0))).PEM
	newer := pki.NewAuthority("newer", pki.From(time.Now())).PEM
	for _, own := range []bool{false, true} {
		h, first := ownCredentials(t, "ann-canary")
		if !own {
			h, first = firstHost(t)
			write(t, first.Token, h.issues(Lifetime))
		}
		second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
		ca, both := h.api.CAPEM, slices.Concat(h.api.CAPEM, newer)
		for name, c := range map[string]struct{ stored, given, published, want []byte }{
			"it begins":                 {ca, both, nil, both},
			"only pods have the new CA": {ca, ca, both, both},
			"pods have an unrelated CA": {ca, ca, newer, ca},
			"an outdated kubeconfig":    {both, ca, nil, both},
			"it ends":                   {slices.Concat(older, ca), ca, nil, ca},
			"it was missed":             {older, ca, nil, ca},
		} {
			if own && c.published != nil {
				continue
			}
			for _, file := range []string{first.Config, second.Config} {
				editServer(t, file, func(s *api.Cluster) { s.CertificateAuthorityData, s.TLSServerName = c.stored, "127.0.0.1" })
			}
			renewSecond(t, first.Config, second.Config) // so that the second host's file is no later edit
			h.api.Handle("GET /api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt",
				fakeapi.Text(200, fmt.Sprintf(`{"data":{"ca.crt":%q}}`, c.published)))
			given := h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, api.Cluster{CertificateAuthorityData: c.given})
			must(Renew(t.Context(), RenewOptions{Config: first.Config, Admin: loadKubeconfig(given)}))
			if r := renewSecond(t, first.Config, second.Config); r.Warnings != nil {
				t.Errorf("%s: %q", name, r)
			}
			for _, file := range []string{first.Config, second.Config} {
				s := must(clientcmd.LoadFromFile(beside(file, "prod.kubeconfig"))).Clusters["prod"]
				if !trustedCAs(s).equal(pemcert.Parse(c.want)) || s.TLSServerName == "" {
					t.Errorf("%s, own credentials %t: %s has other CAs, or has lost its server name", name, own, file)
				}
			}
		}
	}
}

func TestACAIsKeptWhileAnAPIServerUsesIt(t *testing.T) {
	lagging := newHost(t).api
	h, r := firstHost(t)
	write(t, r.Token, h.issues(Lifetime))
	edit(t, r.Config, "# servers: [https://10.0.0.12:6443]", "servers: ["+lagging.URL+"]")
	editServer(t, r.Config, func(s *api.Cluster) { s.CertificateAuthorityData = lagging.CAPEM })
	renewed := must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: h.Admin}))
	if len(trustedCAs(generatedServer(r.Kubeconfig, "prod", r.Token))) != 2 || !mentions(renewed.Warnings, "may need it") {
		t.Errorf("%q", renewed)
	}
}

func TestTheOperatorsTokenDoesNotBlockARenewalAfterARotation(t *testing.T) {
	older := pki.NewAuthority("older", pki.From(time.Now().AddDate(-1, 0, 0))).PEM
	for lifetime, wantKept := range map[time.Duration]bool{0: true, time.Hour: false} {
		h, r := firstHost(t)
		write(t, r.Token, h.issues(Lifetime))
		path, token := beside(r.Config, "ci.token"), accountToken("1", lifetime)
		write(t, path, token)
		edit(t, r.Config, "impersonates the users below\n", "\n- {name: ci, tokenFile: "+path+"}\n")
		edit(t, r.Config, `credential: "prod"`, "credential: ci")
		editServer(t, r.Config, func(s *api.Cluster) { s.CertificateAuthorityData = older })
		_, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: h.Admin})
		if kept := string(must(os.ReadFile(path))) == token; err != nil || kept != wantKept {
			t.Errorf("with a lifetime of %v: kept is %t: %v", lifetime, kept, err)
		}
	}
}

func TestBothHostsGiveUpATokenOfARotatedKey(t *testing.T) {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	for header, refused := range map[string]bool{`{"kid":"old"}`: false, `{}`: true} {
		h, first := firstHost(t)
		write(t, first.Token, encode(header)+"."+encode(`{"sub":"system:serviceaccount:kube-system:kuberelay",
"kubernetes.io/serviceaccount/service-account.uid":"1","kubernetes.io/serviceaccount/secret.name":"s"}`)+".e30")
		second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
		token := h.issues(Lifetime)
		h.api.Handle("GET "+secrets+"/s", fakeapi.Text(200, "{}"))
		if refused {
			h.api.Handle("GET /api", fakeapi.Token(token, fakeapi.Text(200, "{}")))
		}
		r := must(Renew(t.Context(), RenewOptions{Config: first.Config, Admin: h.Admin}))
		renewSecond(t, first.Config, second.Config)
		if string(must(os.ReadFile(beside(second.Config, "prod.token")))) != token || !mentions(r.Warnings, "delete secret s ") {
			t.Errorf("refused: %t: the old token is kept, or its Secret is not named: %q", refused, r)
		}
	}
}

func TestARenewalThatDoesNotWorkAtTheStoredAddressChangesNothing(t *testing.T) {
	h, r := firstHost(t)
	write(t, r.Token, h.issues(Lifetime))
	other := newHost(t).api
	editServer(t, r.Config, func(s *api.Cluster) { s.Server = other.URL })
	before := h.files(t)
	_, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: h.Admin})
	if !mentions(err, "clusters add NAME --replace") || !cmp.Equal(before, h.files(t)) || len(other.Requests()) > 0 {
		t.Errorf("%v; changes:\n%s", err, cmp.Diff(before, h.files(t)))
	}
}

func TestAKilledRenewalCanBeRepeated(t *testing.T) {
	h, first := firstHost(t)
	write(t, first.Token, accountToken("deleted", Lifetime))
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	token := h.issues(Lifetime)
	h.api.Handle("GET "+account, fakeapi.Text(200, `{"metadata":{"uid":"1",
"labels":{"app.kubernetes.io/managed-by":"kuberelay"},"annotations":{"kuberelay/replaces":"deleted"}}}`))
	if _, err := Renew(t.Context(), RenewOptions{Config: first.Config, Admin: h.Admin}); h.files(t)[first.Token] != token {
		t.Fatalf("killed after it has created the account: %v", err)
	}

	bundle, dir := newBundle(t, first.Config, "bastion-2"), filepath.Dir(second.Config)
	for renamed := 0; ; renamed++ {
		before := filesIn(t, dir)
		r := &renewal{Config: second.Config, Bundle: bytes.NewReader(bundle), dir: dir}
		r.text, r.old, _ = configdir.ReadConfig(second.Config)
		r.cfg, r.siblings = r.old, new(configdir.Siblings)
		if err := r.fromBundle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if renamed == len(r.files) {
			return
		}
		for i, f := range r.files {
			write(t, f.Path+map[bool]string{false: filechange.StagedSuffix}[i < renamed], string(f.Content))
		}
		_, err := Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(bundle)})
		for _, f := range r.files {
			if err != nil || !bytes.Equal(must(os.ReadFile(f.Path)), f.Content) || filestate.Exists(f.Path+filechange.StagedSuffix) {
				t.Errorf("killed after %d files: %s is not finished: %v", renamed, f.Path, err)
			}
			write(t, f.Path, before[f.Path])
		}
	}
}

func TestABorrowedKubeconfigRunsNothingAndAddsNoCA(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can read another user's kubeconfig
	}
	h, r := ownCredentials(t, "ann-canary")
	write(t, beside(r.Config, "staging.token"), accountToken("1", Lifetime))
	edit(t, r.Config, "credentials: []", "credentials: [{name: staging, tokenFile: "+beside(r.Config, "staging.token")+"}]")
	other, before := newHost(t), h.files(t)
	plugin := &api.ExecConfig{Command: "touch", Args: []string{h.root + "/ran"}, APIVersion: "client.authentication.k8s.io/v1beta1"}
	both := api.Cluster{CertificateAuthorityData: slices.Concat(h.api.CAPEM, other.api.CAPEM)}
	for _, path := range []string{
		other.kubeconfigOf(t, api.AuthInfo{Exec: plugin}, api.Cluster{}),
		h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, both),
	} {
		os.Chown(path, 61234, 61234)
		loaded := kubeconfigAt(path) // keeps what it has read
		for _, state := range []string{"present", "removed after it was read"} {
			_, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: loaded})
			if !mentions(err, "can change") || !cmp.Equal(before, h.files(t)) {
				t.Errorf("%s: %v; changes:\n%s", state, err, cmp.Diff(before, h.files(t)))
			}
			os.Remove(path)
		}
	}
}
