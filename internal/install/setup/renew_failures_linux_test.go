//go:build slow

package setup

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const passedToken = "/run/credentials/kuberelay-test.service/prod.token"

// passAsCredential follows the manual's recipe for LoadCredential=, and returns the token's new path.
func passAsCredential(t *testing.T, r Result) (source string) {
	source = beside(r.Config, "secrets/prod.token")
	if err := os.MkdirAll(filepath.Dir(source), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(r.Token, source); err != nil {
		t.Fatal(err)
	}
	edit(t, r.Config, r.Token, passedToken)
	edit(t, r.Kubeconfig, r.Token, passedToken)
	return source
}

// systemctlPrints replaces systemctl with a program that prints a text.
func systemctlPrints(t *testing.T, text string) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/systemctl", []byte("#!/bin/sh\necho '"+text+"'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
}

// addCluster adds a cluster whose health checks have a token. No certificate has its tls-server-name.
func addCluster(t *testing.T, r Result, name, server string, ca []byte, token string) {
	path := beside(r.Config, name)
	write(t, path+".token", token)
	write(t, path+".kubeconfig", string(must(clientcmd.Write(api.Config{
		Clusters:  map[string]*api.Cluster{name: {Server: server, CertificateAuthorityData: ca, TLSServerName: name + ".invalid"}},
		AuthInfos: map[string]*api.AuthInfo{name: {TokenFile: path + ".token"}},
		Contexts:  map[string]*api.Context{name: {Cluster: name, AuthInfo: name}}, CurrentContext: name,
	}))))
	edit(t, r.Config, "\nclusters:\n", "\nclusters:\n- {name: "+name+", kubeconfig: {path: "+path+".kubeconfig}}\n")
}

func trusts(config string, ca *pki.Pair) bool {
	server := must(clientcmd.LoadFromFile(beside(config, "prod.kubeconfig"))).Clusters["prod"]
	return trustedCAs(server).has(leafOf(ca.PEM))
}

func TestRenewFailsOnlyForItsOwnTokensAndTheClustersCAs(t *testing.T) {
	next := pki.NewAuthority("next", pki.From(time.Now()))
	retired := pki.NewAuthority("retired", pki.From(time.Now().AddDate(-9, 0, 0)))
	useCAFile := func(t *testing.T, h *host, r Result, cas ...[]byte) {
		write(t, beside(r.Config, "ca.crt"), string(slices.Concat(append(cas, h.api.CAPEM)...)))
		editServer(t, r.Config, func(s *api.Cluster) {
			s.CertificateAuthorityData, s.CertificateAuthority = nil, beside(r.Config, "ca.crt")
		})
	}
	for name, c := range map[string]struct {
		change           func(*testing.T, *host, Result) (token string)
		renewed, trusted bool
		failure, warning string
	}{
		"systemd loads the token from secrets": {
			change: func(t *testing.T, _ *host, r Result) string {
				source := passAsCredential(t, r)
				systemctlPrints(t, "LoadCredential=prod.token:"+source)
				return source
			},
			renewed: true, trusted: true, warning: "run systemctl restart kuberelay-test.service",
		},
		"systemd decrypts the token, and secrets has an old copy": {
			change: func(t *testing.T, _ *host, r Result) string {
				systemctlPrints(t, "LoadCredentialEncrypted=prod.token:/etc/credstore.encrypted/prod.token")
				return passAsCredential(t, r)
			},
			trusted: true, failure: "replace it at its source",
		},
		"the token is empty": {
			change: func(t *testing.T, _ *host, r Result) string {
				write(t, r.Token, "\n")
				return r.Token
			},
			trusted: true, failure: "create token kuberelay --namespace=kube-system",
		},
		"the token is damaged": {
			change: func(t *testing.T, h *host, r Result) string {
				write(t, r.Token, "e30.")
				h.api.Handle("GET /api", fakeapi.Status(401, "Unauthorized", "no", 0))
				return r.Token
			},
			trusted: true, failure: "is refused by the cluster",
		},
		"the token is a static one of the operator's": {
			change: func(t *testing.T, _ *host, r Result) string {
				write(t, r.Token, "static")
				return r.Token
			},
			trusted: true, warning: "is kept",
		},
		"the health checks have a token of their own": {
			change: func(t *testing.T, _ *host, r Result) string {
				path := beside(r.Config, "health.token")
				write(t, path, accountToken("1", time.Hour))
				edit(t, r.Kubeconfig, r.Token, path)
				return path
			},
			renewed: true, trusted: true,
		},
		"another cluster's token is missing": {
			change: func(t *testing.T, _ *host, r Result) string {
				lab := beside(r.Config, "lab")
				write(t, lab+".kubeconfig", `{clusters: [{name: lab, cluster: {server: "https://lab.invalid"}}], users: [{name: lab, user: {tokenFile: `+lab+`.token}}]}`)
				edit(t, r.Config, "\nclusters:\n", "\nclusters:\n- {name: lab, kubeconfig: {path: "+lab+".kubeconfig}}\n")
				edit(t, r.Config, "\npolicies:", "- {name: lab, tokenFile: "+lab+".token}\n\npolicies:")
				return r.Token
			},
			renewed: true, trusted: true, warning: "lab.token is missing",
		},
		"the operator's CA file lacks the next CA": {
			change: func(t *testing.T, h *host, r Result) string {
				useCAFile(t, h, r)
				h.api.Handle("GET /api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt",
					fakeapi.Text(200, fmt.Sprintf(`{"data":{"ca.crt":%q}}`, slices.Concat(h.api.CAPEM, next.PEM))))
				return r.Token
			},
			renewed: true, failure: `lacks the CA "next"`,
		},
		"the operator's CA file lacks a CA that may be a gateway's": {
			change: func(t *testing.T, h *host, r Result) string {
				useCAFile(t, h, r)
				return r.Token
			},
			renewed: true, warning: `lacks the CA "next"`,
		},
		"the cluster was renamed": {
			change: func(t *testing.T, _ *host, r Result) string {
				write(t, r.Config, strings.ReplaceAll(string(filestate.Content(r.Config)), `"prod"`, `"live"`))
				return r.Token
			},
			renewed: true, trusted: true,
		},
		"another cluster is behind the same gateway": {
			change: func(t *testing.T, h *host, r Result) string {
				addCluster(t, r, "lab", h.api.URL, h.api.CAPEM, accountToken("2", time.Hour))
				h.api.Handle("GET /api", http.HandlerFunc(func(_ http.ResponseWriter, asked *http.Request) {
					if asked.Header.Get("Authorization") == "Bearer "+string(filestate.Content(beside(r.Config, "lab.token"))) {
						t.Error("the other cluster's token was sent to this one")
					}
				}))
				return r.Token
			},
			renewed: true, trusted: true, warning: "lab.token is not the token of a service account in the administrator's cluster",
		},
		"the administrator may not see the account of another cluster's health checks": {
			change: func(t *testing.T, h *host, r Result) string {
				claims := base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"system:serviceaccount:monitoring:probe"}`))
				addCluster(t, r, "lab", "https://lab.invalid", nil, "e30."+claims+".e30")
				h.api.Handle("GET /api/v1/namespaces/monitoring/serviceaccounts/probe", fakeapi.Status(403, "Forbidden", "no", 0))
				return r.Token
			},
			renewed: true, trusted: true, warning: "lab.token is kept",
		},
		"the operator's CA file lacks only a retired CA": {
			change: func(t *testing.T, h *host, r Result) string {
				useCAFile(t, h, r, next.PEM)
				return r.Token
			},
			renewed: true, trusted: true, warning: `lacks the CA "retired"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, r := firstHost(t)
			issued := h.issues(Lifetime)
			write(t, r.Token, accountToken("1", time.Hour))
			token := c.change(t, h, r)
			given := h.kubeconfigOf(t, api.AuthInfo{Token: adminToken},
				api.Cluster{CertificateAuthorityData: slices.Concat(retired.PEM, h.api.CAPEM, next.PEM)})
			got, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: loadKubeconfig(given)})
			if err != nil || !mentions(got.Changes, "tls.crt is valid until") {
				t.Fatalf("the rest was not renewed: %q, %v", got, err)
			}
			if renewed := string(filestate.Content(token)) == issued; renewed != c.renewed || trusts(r.Config, next) != c.trusted {
				t.Errorf("the token is new: %t; the next CA is trusted: %t", renewed, trusts(r.Config, next))
			}
			if (got.Failures != nil) != (c.failure != "") || !mentions(got.Failures, c.failure) || !mentions(got.Warnings, c.warning) {
				t.Errorf("%q, want the failure %q and the warning %q", got, c.failure, c.warning)
			}
		})
	}
}

func TestWhatRenewSaysOfATokenWhoseSourceIsUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		lifetime         time.Duration
		foreign, refused bool
		fails            bool
	}{
		"it expires":            {lifetime: time.Hour, fails: true},
		"it does not expire":    {},
		"it is refused":         {refused: true, fails: true},
		"it is another's token": {lifetime: time.Hour, foreign: true},
	} {
		r := new(renewal)
		account := &cluster{Options: &Options{}, foreign: c.foreign}
		r.keepToken(account, tokenFile{path: passedToken, content: []byte(accountToken("1", c.lifetime))}, c.refused)
		if (r.Failures != nil) != c.fails || !mentions(r.Renewed, passedToken) {
			t.Errorf("%s: %q", name, r.Renewed)
		}
	}
}

func TestABundleBringsTheCAsOfAClusterWhoseTokenSystemdProvides(t *testing.T) {
	h, first := firstHost(t)
	passAsCredential(t, first)
	bundle, added, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2"})
	wantText(t, []any{added.Warnings, err}, passedToken+" is not in the bundle: pass it")
	second := must(join(t, bundle, t.TempDir()))
	next := pki.NewAuthority("next", pki.From(time.Now()))
	editServer(t, first.Config, func(s *api.Cluster) { s.CertificateAuthorityData = slices.Concat(h.api.CAPEM, next.PEM) })
	renewed := renewSecond(t, first.Config, second.Config)
	if !trusts(second.Config, next) || !mentions(renewed.Warnings, "run kuberelay renew --kubeconfig=FILE on this host") {
		t.Errorf("the next CA is trusted: %t; %q", trusts(second.Config, next), renewed)
	}
}

func TestANewListenerGetsAPortThatTheServiceCanBind(t *testing.T) {
	systemctlPrints(t, "")
	r := new(AddedCluster)
	if port := must(r.choosePort(t.Context(), nil, "127.0.0.1:443", 0)); port <= usualPort || r.Warnings != nil {
		t.Errorf("after 443 comes %d, with %q", port, r.Warnings)
	}
	if warnings, _ := checkAvailable(t.Context(), "127.0.0.1:444"); !mentions(warnings, "until a socket unit holds that port") {
		t.Errorf("a privileged port has the warnings %q", warnings)
	}
}

func TestABundlesListenerMayHaveThePortOfASocketUnit(t *testing.T) {
	testenv.NeedAddress(t, "127.0.0.2")
	held := must(net.Listen("tcp", "127.0.0.2:0"))
	defer held.Close()
	first, second := withStaging(t, held.Addr().(*net.TCPAddr).Port)
	systemctlPrints(t, held.Addr().String()+" (Stream)")
	bundle := bytes.NewReader(newBundle(t, first.Config, "bastion-2"))
	must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bundle, WithConfig: true, ForClients: contextPerCluster}))
	if clusters := ClusterNames(must(config.Parse(filestate.Content(second.Config), second.Config))); !slices.Contains(clusters, "staging") {
		t.Errorf("the host has the clusters %q", clusters)
	}
}
