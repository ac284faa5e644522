//go:build slow

package setup

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestInitStoresOnlyTheCertificatesOfTheClustersCAFile(t *testing.T) {
	for _, own := range []bool{false, true} {
		h := newHost(t)
		if own {
			h.authenticate()
			h.OwnCredentials = true
			h.Users = nil
			h.admin.AuthInfos["u"].Token = "ann-canary"
		}
		write(t, h.admin.Clusters["c"].CertificateAuthority, string(h.api.CAPEM)+string(pki.NewAuthority("ca").KeyPEM))
		stored := must(clientcmd.LoadFromFile(must(h.run(t)).Kubeconfig))
		if got := stored.Clusters["prod"].CertificateAuthorityData; !bytes.Equal(got, h.api.CAPEM) {
			t.Errorf("with --own-credentials=%t, the CA is %q, want only the certificate", own, got)
		}
	}
}

func TestABundleOmitsAnUnusedKeyInACAFile(t *testing.T) {
	ca := pki.NewAuthority("issuer")
	withKey := string(ca.PEM) + string(ca.KeyPEM)
	withComment := "# our issuer\n" + string(ca.PEM)
	for name, c := range map[string]struct {
		content, want string
		isCredential  bool
	}{
		"nothing uses the key":      {withKey, string(ca.PEM), false},
		"a credential uses the key": {withKey, withKey, true},
		"the file has no key":       {withComment, withComment, false},
	} {
		t.Run(name, func(t *testing.T) {
			h, first := firstHost(t)
			caFile := filepath.Join(h.Layout.Config, "sso.pem")
			write(t, caFile, c.content)
			added := fmt.Sprintf("\nissuers: [{name: sso, url: \"https://sso.invalid\", audience: relay, caFile: %q}]\ncredentials:", caFile)
			if c.isCredential {
				added += fmt.Sprintf("\n- {name: pair, clientCertificate: {certFile: %q, keyFile: %[1]q}}", caFile)
			}
			edit(t, first.Config, "\ncredentials:", added)
			got := ""
			for _, f := range must(hostbundle.Read(bytes.NewReader(bundleFor(t, first.Config, "bastion-2")))).Files {
				if f.Name == "sso.pem" {
					got = string(f.Content)
				}
			}
			if got != c.want {
				t.Errorf("the bundle has %q, want %q", got, c.want)
			}
		})
	}
}

// Hosts share observations of an API server, and relay to it, only if they give it the same ID.
func TestHostsAgreeOnAServersIDAfterANewCredentialForHealthChecks(t *testing.T) {
	h, first := ownCredentials(t, "ann-canary")
	k := must(clientcmd.LoadFromFile(first.Kubeconfig))
	server := k.Clusters["prod"]
	server.CertificateAuthorityData = append(server.CertificateAuthorityData, pki.NewAuthority("ca").KeyPEM...)
	write(t, first.Kubeconfig, string(must(clientcmd.Write(*k))))
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))

	next := &clientcmd.ClientConfigLoadingRules{ExplicitPath: h.withToken(t, "ann", "ann-canary-2").CredentialFrom}
	admin := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(next, &clientcmd.ConfigOverrides{})
	must(Renew(t.Context(), RenewOptions{Config: first.Config, Admin: admin}))
	takeBundle(t, first.Config, second, false)

	idOn := func(configFile string) string {
		stored := must(clientcmd.LoadFromFile(filepath.Join(filepath.Dir(configFile), "prod.kubeconfig")))
		if stored.AuthInfos["ann"].Token != "ann-canary-2" {
			t.Fatalf("the host of %s lacks the new credential", configFile)
		}
		return gossip.UpstreamID(h.api.URL, stored.Clusters["prod"].CertificateAuthorityData)
	}
	if a, b := idOn(first.Config), idOn(second.Config); a != b {
		t.Errorf("the server is %s on the first host, and %s on the second", a, b)
	}
}

func TestABundleNeverCarriesTheKeyInAKubeconfigsCAFile(t *testing.T) {
	ca := pki.NewAuthority("cluster")
	withKey := string(ca.PEM) + string(ca.KeyPEM)
	const kubeconfig = `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: %s}],
clusters: [{name: c, cluster: {server: "https://api.invalid", certificate-authority: ca.pem}}]}`
	for name, c := range map[string]struct{ file, user, want string }{
		"a cluster's is refused":         {"prod.kubeconfig", "{}", "ca.pem is a cluster's CA file"},
		"it is also the client's key":    {"prod.kubeconfig", "{client-certificate: ca.pem, client-key: ca.pem}", withKey},
		"a credential's loses the key":   {"other.kubeconfig", "{token: t}", string(ca.PEM)},
		"a credential's is also its key": {"other.kubeconfig", "{client-certificate: ca.pem, client-key: ca.pem}", withKey},
	} {
		t.Run(name, func(t *testing.T) {
			_, first := firstHost(t)
			write(t, beside(first.Config, "ca.pem"), withKey)
			write(t, beside(first.Config, c.file), fmt.Sprintf(kubeconfig, c.user))
			edit(t, first.Config, "\npolicies:", fmt.Sprintf("- {name: other, kubeconfig: {path: %q}}\n\npolicies:", beside(first.Config, c.file)))
			bundle, _, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2"})
			if err != nil {
				wantText(t, err, c.want)
				return
			}
			second := t.TempDir()
			for _, f := range must(hostbundle.Read(bytes.NewReader(bundle))).Files {
				write(t, filepath.Join(second, f.Name), string(f.Content))
			}
			if got := string(filestate.Content(filepath.Join(second, "ca.pem"))); got != c.want {
				t.Errorf("the bundle has %q, want %q", got, c.want)
			}
		})
	}
}

func TestABundleWarnsOfAKeyInAnEmbeddedCA(t *testing.T) {
	_, first := firstHost(t)
	k := must(clientcmd.LoadFromFile(first.Kubeconfig))
	server := k.Clusters["prod"]
	server.CertificateAuthorityData = append(server.CertificateAuthorityData, pki.NewAuthority("ca").KeyPEM...)
	write(t, first.Kubeconfig, string(must(clientcmd.Write(*k))))
	_, r, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2"})
	wantText(t, fmt.Sprint(r.Warnings, err), "prod.kubeconfig has a private key in certificate-authority-data")
}
