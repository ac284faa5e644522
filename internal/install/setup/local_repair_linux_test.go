package setup

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// localUsers is a machine whose users have a kubeconfig that an operator has edited.
type localUsers struct {
	*testing.T
	Result
	address string // of the listener kubectl
	k       *api.Config
}

func newLocalUsers(t *testing.T) *localUsers {
	h := newHost(t)
	r, err := h.run(t)
	if err != nil {
		t.Fatal(err)
	}
	u := &localUsers{T: t, Result: r, address: port.Reserve(t)}
	u.edit("127.0.0.1:8443", u.address)
	text, _ := generatedForTest(u.config())
	u.k, _ = clientcmd.Load(text)
	u.k.Clusters["prod"].DisableCompression = true
	u.k.Contexts["prod"].Namespace = "shop"
	u.k.Clusters["direct"] = &api.Cluster{Server: h.api.URL}
	u.k.Clusters["elsewhere"] = &api.Cluster{Server: "https://other.invalid:8443/clusters/lab"}
	u.k.Contexts["elsewhere"] = &api.Context{Cluster: "elsewhere", AuthInfo: "tokens"}
	return u
}

func (u *localUsers) config() *config.Configuration {
	_, cfg, err := configdir.ReadConfig(u.Config)
	if err != nil {
		u.Fatal(err)
	}
	return cfg
}

func (u *localUsers) write(path string, content ...[]byte) {
	var text []byte
	for _, part := range content {
		text = append(text, part...)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		u.Fatal(err)
	}
}

func (u *localUsers) edit(old, replacement string) {
	text := string(filestate.Content(u.Config))
	if !strings.Contains(text, old) {
		u.Fatalf("no %q in\n%s", old, text)
	}
	u.write(u.Config, []byte(strings.Replace(text, old, replacement, 1)))
}

// install gives the listener a certificate, followed by its chain.
func (u *localUsers) install(leaf *pki.Pair, chain ...[]byte) {
	u.write(u.Key, leaf.KeyPEM)
	u.write(u.Certificate, append([][]byte{leaf.PEM}, chain...)...)
}

// useOldPortFor starts another program's TLS server, and makes it the server of the entry prod.
func (u *localUsers) useOldPortFor(certificate tls.Certificate) {
	s := httptest.NewTestServer(u, nil)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	s.StartTLS()
	u.k.Clusters["prod"].Server = s.URL + "/clusters/prod"
}

func generatedForTest(cfg *config.Configuration) ([]byte, error) {
	l := &cfg.Listeners[2]
	if l.Name != "kubectl" {
		return nil, errors.New("there is no listener kubectl")
	}
	ca, _, _ := trustForTest(cfg, l, "127.0.0.1")
	args := []string{"credential", "--socket", strings.TrimPrefix(cfg.Listeners[1].Address, "unix://")}
	return clientcmd.Write(api.Config{
		Clusters:  map[string]*api.Cluster{"prod": {Server: "https://" + l.Address + "/clusters/prod", CertificateAuthorityData: ca}},
		AuthInfos: map[string]*api.AuthInfo{"tokens": {Exec: &api.ExecConfig{Command: "/opt/kuberelay", Args: args}}},
		Contexts:  map[string]*api.Context{"prod": {Cluster: "prod", AuthInfo: "tokens"}}, CurrentContext: "prod",
	})
}

func trustForTest(_ *config.Configuration, l *config.Listener, host string) (ca []byte, serverName string, err error) {
	chain, err := authority.ReadChain(l.TLS.CertFile)
	if err != nil {
		return nil, "", err
	}
	if last := chain[len(chain)-1]; authority.SelfSigned(last) {
		ca = caBundle{last}.trustedBy(new(api.Cluster)).CertificateAuthorityData
	}
	if chain[0].VerifyHostname(host) != nil {
		serverName = chain[0].DNSNames[0]
	}
	return ca, serverName, nil
}

func TestRenewRepairsOnlyWhatNoLongerWorksForLocalUsers(t *testing.T) {
	company := pki.NewAuthority("company")
	forLoopback := company.Issue("bastion", pki.Server("127.0.0.1"))
	forName := company.Issue("bastion", pki.Server("bastion.example.org"))
	unchanged := func(*localUsers, *api.Config) {}
	for name, c := range map[string]struct {
		change  func(*localUsers)
		problem string
		repair  func(*localUsers, *api.Config)
		said    string
	}{
		"nothing has changed": {func(*localUsers) {}, "", unchanged, ""},
		"a certificate of another CA": {
			func(u *localUsers) { u.install(forLoopback, company.PEM) }, "does not trust",
			func(_ *localUsers, k *api.Config) { k.Clusters["prod"].CertificateAuthorityData = company.PEM }, `trusts the CA "company"`,
		},
		"a certificate of another CA, for another name": {
			func(u *localUsers) { u.install(forName, company.PEM) }, "does not trust",
			func(_ *localUsers, k *api.Config) {
				k.Clusters["prod"].CertificateAuthorityData = company.PEM
				k.Clusters["prod"].TLSServerName = "bastion.example.org"
			}, "and has the tls-server-name bastion.example.org",
		},
		"only the name is missing, and the operator's CA file stays": {
			func(u *localUsers) {
				u.install(forName)
				u.write(beside(u.Config, "company.crt"), company.PEM)
				u.k.Clusters["prod"].CertificateAuthorityData = nil
				u.k.Clusters["prod"].CertificateAuthority = "company.crt"
			}, "does not trust",
			func(_ *localUsers, k *api.Config) { k.Clusters["prod"].TLSServerName = "bastion.example.org" }, "has the tls-server-name",
		},
		"a server name that the certificate no longer has": {
			func(u *localUsers) { u.k.Clusters["prod"].TLSServerName = "old.example.org" }, "old.example.org",
			func(_ *localUsers, k *api.Config) { k.Clusters["prod"].TLSServerName = "" }, "has no tls-server-name",
		},
		"a chain without its root": {func(u *localUsers) { u.install(forLoopback) }, "does not trust", unchanged, "up to the root CA"},
		"a chain without its root, for another name": {
			func(u *localUsers) { u.install(forName) }, "does not trust", unchanged, "signed by unknown authority). It is unchanged: append its chain",
		},
		"an expired certificate is no problem of the entry": {
			func(u *localUsers) {
				u.install(company.Issue("bastion", pki.Server("127.0.0.1"), pki.Until(time.Now().Add(-time.Hour))))
				u.k.Clusters["prod"].CertificateAuthorityData = company.PEM
			}, "", unchanged, "",
		},
		"an entry that verifies nothing": {
			func(u *localUsers) {
				u.install(forName)
				u.k.Clusters["prod"] = &api.Cluster{Server: "https://" + u.address, InsecureSkipTLSVerify: true}
			}, "", unchanged, "",
		},
		"the port has changed": {
			func(u *localUsers) { u.edit(u.address, "127.0.0.1:9443") }, "no listener is at",
			func(_ *localUsers, k *api.Config) { k.Clusters["prod"].Server = "https://127.0.0.1:9443/clusters/prod" }, "has the server",
		},
		"another program has the old port, and the certificate is new too": {
			func(u *localUsers) {
				u.useOldPortFor(pki.NewAuthority("other").Issue("other", pki.Server("127.0.0.1")).TLS())
				u.install(forLoopback, company.PEM)
			}, "no listener is at",
			func(u *localUsers, k *api.Config) {
				k.Clusters["prod"].Server = "https://" + u.address + "/clusters/prod"
				k.Clusters["prod"].CertificateAuthorityData = company.PEM
			}, "has the server",
		},
		"a load balancer on this machine": {
			func(u *localUsers) {
				u.useOldPortFor(forLoopback.TLS())
				u.k.Clusters["prod"].CertificateAuthorityData = company.PEM
			}, "", unchanged, "",
		},
		"a stopped instance with a cluster of the same name": {
			func(u *localUsers) {
				u.k.Clusters["lab"] = &api.Cluster{Server: "https://" + port.Reserve(u) + "/clusters/prod"}
				u.k.AuthInfos["lab"] = &api.AuthInfo{Exec: &api.ExecConfig{Args: []string{"credential", "--socket", "/run/lab/api.sock"}}}
				u.k.Contexts["lab"] = &api.Context{Cluster: "lab", AuthInfo: "lab"}
			}, "", unchanged, "",
		},
		"a draft has another port": {
			func(u *localUsers) {
				text := filestate.Content(u.Config)
				u.Config = beside(u.Config, "next.yaml")
				u.write(u.Config, text)
				u.edit(u.address, "127.0.0.1:9443")
			}, "", unchanged, "",
		},
		"the new certificate lacks its key": {
			func(u *localUsers) { u.write(u.Certificate, forLoopback.PEM, company.PEM) }, "does not trust", unchanged, "cannot load",
		},
		"others can read the new key": {
			func(u *localUsers) {
				u.install(forLoopback, company.PEM)
				_ = os.Chmod(u.Key, 0o644)
			}, "does not trust", unchanged, "chmod",
		},
		"a listener without TLS needs no token": {
			func(u *localUsers) {
				u.k.Clusters["curl"] = &api.Cluster{Server: "http://127.0.0.1:8001"}
				u.k.Contexts["curl"] = &api.Context{Cluster: "curl", AuthInfo: "tokens"}
			}, "", unchanged, "",
		},
		"the socket's directory is a symlink": {
			func(u *localUsers) {
				link := filepath.Join(u.TempDir(), "run")
				_ = os.Symlink(filepath.Dir(u.Socket), link)
				u.k.AuthInfos["tokens"].Exec.Args[2] = filepath.Join(link, "api.sock")
			}, "", unchanged, "",
		},
		"the old socket is in use until a reload": {
			func(u *localUsers) {
				u.edit("api.sock", "tokens.sock")
				l := must(net.Listen("unix", "@"+u.address))
				u.Cleanup(func() { l.Close() })
				u.k.AuthInfos["tokens"].Exec.Args[2] = "@" + u.address
			}, "", unchanged, "",
		},
		"only its name says which of two clusters an entry is for": {
			func(u *localUsers) {
				u.edit("\nclusters:\n", "\nclusters:\n- {name: lab, kubeconfig: {path: /lab}}\n")
				u.k.Clusters["prod"].Server = "https://" + port.Reserve(u)
			}, "no listener is at", unchanged, "kuberelay kubeconfig --listener=NAME",
		},
		"the port has changed, and the listener's name": {
			func(u *localUsers) {
				u.edit(u.address, "127.0.0.1:9443")
				u.edit("name: kubectl", "name: team")
			}, "no listener is at", unchanged, "kuberelay kubeconfig --listener=NAME",
		},
		"the socket has moved": {
			func(u *localUsers) { u.edit("api.sock", "tokens.sock") }, "api.sock",
			func(u *localUsers, k *api.Config) {
				k.AuthInfos["tokens"].Exec.Args[2] = strings.Replace(u.Socket, "api.sock", "tokens.sock", 1)
			}, "gets its tokens at",
		},
		"the listener takes no tokens": {
			func(u *localUsers) { u.edit("identify: [bearer]", "identify: [uid]") }, "lacks bearer", unchanged, "add bearer",
		},
		"a cluster was removed by an edit": {
			func(u *localUsers) {
				u.k.Clusters["staging"] = &api.Cluster{Server: "https://" + port.Reserve(u) + "/clusters/staging"}
				u.k.Contexts["staging"] = &api.Context{Cluster: "staging", AuthInfo: "tokens"}
				u.k.CurrentContext = "staging"
			}, `no cluster "staging"`,
			func(u *localUsers, k *api.Config) {
				delete(k.Clusters, "staging")
				delete(k.Contexts, "staging")
				if !strings.Contains(string(filestate.Content(beside(u.Config, configdir.PortsFile))), "staging") {
					u.Error("the removed cluster's port is not recorded")
				}
			}, "is deleted",
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newLocalUsers(t)
			c.change(u)
			before, _ := clientcmd.Write(*u.k)
			u.write(u.ClientKubeconfig, before)
			stale := CheckLocalKubeconfig(t.Context(), u.Config, u.config())
			if (len(stale) == 0) != (c.problem == "") || !strings.Contains(fmt.Sprint(stale), c.problem) {
				t.Fatalf("found %v, want %q", stale, c.problem)
			}

			r, err := Renew(t.Context(), RenewOptions{Config: u.Config, ForClients: generatedForTest, TrustFor: trustForTest})
			if said := fmt.Sprint(r, err); !strings.Contains(said, c.said) || strings.Contains(said, "the entry") != (c.said != "") {
				t.Errorf("renew says %s, want %q", said, c.said)
			}
			c.repair(u, u.k)
			want, _ := clientcmd.Write(*u.k)
			if d := cmp.Diff(string(want), string(filestate.Content(u.ClientKubeconfig))); d != "" {
				t.Errorf("the kubeconfig (-want +got):\n%s", d)
			}
			if string(want) == string(before) {
				return
			}
			stale = slices.DeleteFunc(CheckLocalKubeconfig(t.Context(), u.Config, u.config()), func(p LocalProblem) bool {
				return strings.Contains(p.Text, `the current context "staging"`) // it is the operator's choice
			})
			if len(stale) > 0 || err != nil {
				t.Errorf("after the repair: %v, %v", stale, err)
			}
		})
	}
}
