//go:build slow

package setup

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// generatedForEachCluster is generatedForTest with a context for each cluster, at that cluster's listener.
func generatedForEachCluster(cfg *config.Configuration) ([]byte, error) {
	k := must(clientcmd.Load(must(generatedForTest(cfg))))
	ca := k.Clusters["prod"].CertificateAuthorityData
	clear(k.Clusters)
	clear(k.Contexts)
	for _, name := range ClusterNames(cfg) {
		server := "https://" + cfg.ListenerFor(&cfg.Listeners[2], name).Address + "/clusters/" + name
		k.Clusters[name] = &api.Cluster{Server: server, CertificateAuthorityData: ca}
		k.Contexts[name] = &api.Context{Cluster: name, AuthInfo: "tokens"}
	}
	return clientcmd.Write(*k)
}

// addLab adds the cluster lab, with a listener at 9443 if withListener is set, and with a client that has a match.
func (u *localUsers) addLab(match string, withListener bool) {
	u.edit("\nclusters:\n", "\nclusters:\n- {name: lab, kubeconfig: {path: /lab}}\n")
	u.edit("\nclients:\n", "\nclients:\n- {name: lab, match: [{"+match+"}], grants: [{cluster: lab, credential: prod, policy: read-only}]}\n")
	if withListener {
		u.edit("\nadmin:", fmt.Sprintf("\n- {name: lab, address: \"127.0.0.1:9443\", mode: shared, cluster: lab, identify: [bearer], tls: {certFile: %q, keyFile: %q}}\nadmin:",
			u.Certificate, u.Key))
	}
}

func TestLocalUsersGetAContextThatReachesOnlyTheirCluster(t *testing.T) {
	const (
		ownPort  = "https://127.0.0.1:9443/clusters/lab"
		unixUser = "uid: 54321"
	)
	program := "tokenSHA256: " + strings.Repeat("a", 64)
	withContext := func(u *localUsers, name, server string) {
		u.k.Clusters[name] = &api.Cluster{Server: server, CertificateAuthorityData: u.k.Clusters["prod"].CertificateAuthorityData}
		u.k.Contexts[name] = &api.Context{Cluster: name, AuthInfo: "tokens"}
	}
	for name, c := range map[string]struct {
		change        func(*localUsers)
		problem, said string
		server        string // of the context lab afterwards
	}{
		"a cluster was added by an edit": {
			func(u *localUsers) { u.addLab(unixUser, true) }, "no context for the cluster lab", "has the new context lab", ownPort,
		},
		"the cluster was renamed": {
			func(u *localUsers) {
				u.edit(u.address, "127.0.0.1:9443")
				u.write(u.Config, []byte(strings.ReplaceAll(string(filestate.Content(u.Config)), `"prod"`, `"lab"`)))
			}, `no cluster "prod"`, "config use-context lab", ownPort,
		},
		"the cluster has no listener of its own": {
			func(u *localUsers) { u.addLab(unixUser, false) }, "no context for the cluster lab", "add a listener with cluster: lab", "",
		},
		"an entry of that name leads elsewhere": {
			func(u *localUsers) {
				u.addLab(unixUser, true)
				u.k.Clusters["lab"] = &api.Cluster{Server: "https://other.invalid"}
			}, "no context for the cluster lab", "print a new kubeconfig", "",
		},
		"only a program has a grant": {func(u *localUsers) { u.addLab(program, true) }, "", "", ""},
		"the context has another name, and no path": {
			func(u *localUsers) {
				u.addLab(unixUser, true)
				withContext(u, "test", "https://127.0.0.1:9443")
			}, "", "", "",
		},
		"the file is another instance's": {
			func(u *localUsers) {
				u.addLab(unixUser, true)
				u.k.AuthInfos["tokens"] = &api.AuthInfo{Token: "t"}
			}, "", "", "",
		},
		"only the port of prod is open yet": {
			func(u *localUsers) {
				u.useOldPortFor(must(tls.LoadX509KeyPair(u.Certificate, u.Key)))
				open := must(url.Parse(u.k.Clusters["prod"].Server)).Host
				u.edit(u.address, open)
				u.addLab(unixUser, true)
				withContext(u, "lab", "https://"+open+"/clusters/lab")
			}, "can reach the wrong cluster", "run kuberelay reload", "unchanged",
		},
		"the context has the port of prod": {
			func(u *localUsers) {
				u.addLab(unixUser, true)
				withContext(u, "lab", "https://"+u.address+"/clusters/lab")
			}, "can reach the wrong cluster", "has the server " + ownPort, ownPort,
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newLocalUsers(t)
			delete(u.k.Contexts, "elsewhere")
			c.change(u)
			u.write(u.ClientKubeconfig, must(clientcmd.Write(*u.k)))
			problems := CheckLocalKubeconfig(t.Context(), u.Config, u.config())
			if (problems == nil) != (c.problem == "") || !mentions(problems, c.problem) || mentions(problems, "true}") {
				t.Errorf("found %v, want the warning %q", problems, c.problem)
			}
			r := must(Renew(t.Context(), RenewOptions{Config: u.Config, ForClients: generatedForEachCluster, TrustFor: trustForTest}))
			k := must(clientcmd.LoadFromFile(u.ClientKubeconfig))
			server := ""
			if context := k.Contexts["lab"]; context != nil {
				server = k.Clusters[context.Cluster].Server
			}
			if before := u.k.Clusters["lab"]; before != nil && server == before.Server {
				server = "unchanged"
			}
			if server != c.server || !mentions(r, c.said) || k.CurrentContext != "prod" {
				t.Errorf("lab is at %q, and %s is current; renew says %q", server, k.CurrentContext, r)
			}
		})
	}
}

func TestAMalformedKubeconfigOfLocalUsersIsReportedWithoutItsContent(t *testing.T) {
	u := newLocalUsers(t)
	u.write(u.ClientKubeconfig, []byte("users: canary"))
	problems := CheckLocalKubeconfig(t.Context(), u.Config, u.config())
	r := must(Renew(t.Context(), RenewOptions{Config: u.Config}))
	for _, said := range []any{problems, r.Warnings} {
		if !mentions(said, u.ClientKubeconfig+" is malformed") || mentions(said, "canary") {
			t.Errorf("%v", said)
		}
	}
}

func TestLocalUsersNeedNoCertificateForLoopbackOnceTheyHaveAServerName(t *testing.T) {
	company := pki.NewAuthority("company")
	u := newLocalUsers(t)
	u.install(company.Issue("bastion", pki.Server("bastion.example.org")), company.PEM)
	u.write(u.ClientKubeconfig, must(clientcmd.Write(*u.k)))
	verifies := func(host string) bool { return VerifiesByOtherName(t.Context(), u.Config, u.config(), "kubectl", host) }
	if verifies("127.0.0.1") {
		t.Error("the entry verifies the listener before its repair")
	}
	must(Renew(t.Context(), RenewOptions{Config: u.Config, TrustFor: trustForTest}))
	if !verifies("127.0.0.1") || verifies("k8s.example.org") {
		t.Errorf("verified at loopback: %t; at a name that other machines use: %t", verifies("127.0.0.1"), verifies("k8s.example.org"))
	}
}
