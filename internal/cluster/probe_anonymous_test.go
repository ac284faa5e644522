package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// withUser changes the user of a cluster's kubeconfig.
func withUser(edit func(*rest.Config)) func(*Options) {
	return func(o *Options) {
		load := o.Config.Connection.Load
		o.Config.Connection.Load = func() (*rest.Config, error) {
			kubeconfig, err := load()
			edit(kubeconfig)
			return kubeconfig, err
		}
	}
}

// refusingCertificates returns two servers that refuse every client certificate, and a user who has one.
func refusingCertificates(t *testing.T) (all []*fakeapi.Server, user func(*Options)) {
	all = servers(t, 2)
	certificate, key := all[0].CA.ClientCertificate(t, "admin")
	for _, s := range all {
		for path, response := range map[string]http.Handler{
			"/readyz":                        fakeapi.Text(200, "ok"),
			"/version":                       fakeapi.Text(200, `{"major":"1","minor":"34","gitVersion":"v1.34.1"}`),
			"/api/v1/namespaces/kube-system": fakeapi.Unauthorized(),
		} {
			s.Handle(path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if len(r.TLS.PeerCertificates) > 0 {
					fakeapi.Unauthorized().ServeHTTP(w, r)
					return
				}
				response.ServeHTTP(w, r)
			}))
		}
	}
	return all, withUser(func(k *rest.Config) {
		k.CertData = certificate
		k.KeyData = key
	})
}

func (c *cluster) awaitUsable(id string) {
	c.t.Helper()
	c.await(id+" is usable", func() bool { return c.group.State(id) == health.Ready && c.member(id).verified() })
}

func TestProbesOmitARefusedCertificateAndKeepReportingIt(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all, user := refusingCertificates(t)
		for _, s := range all {
			s.Handle("/apis/*", fakeapi.Unauthorized())
		}
		c := run(t, all, user, discovers)
		for _, s := range all {
			c.awaitUsable(s.Addr)
			if o, _ := c.Observation(s.Addr); o.State != gossip.StateMisconfigured {
				t.Errorf("peers are told %+v", o)
			}
		}
		for _, u := range c.readStatus().Upstreams {
			if u.State != "MISCONFIGURED" || u.Cause != string(cause.ProbedAnonymously) || u.Version != "v1.34.1" {
				t.Errorf("the status has %+v", u)
			}
		}
		if line := c.readStatus().Failover; line != "failover between 2 addresses" {
			t.Errorf("the status says %q", line)
		}
		if r := c.Report(noPeer); r.Problem != "" || !r.UIDHidden || c.Ready() != nil {
			t.Errorf("proxies are told %+v, and the readiness is %v", r, c.Ready())
		}
		peerHasSecond := gossipShows{ready: c.Keys()[all[1].Addr]}
		if problem := c.Report(peerHasSecond).Problem; problem != hosts.ProbeCredential {
			t.Errorf("beside a peer whose credential works, proxies are told %q", problem)
		}
	})
}

func TestAUsersProxyNeverOmitsItsCredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all, user := refusingCertificates(t)
		c := run(t, all, user, func(o *Options) { o.Personal = true })
		c.awaitProbes(all[0].Addr)
		if c.identity.Load().CredentialFails() || c.group.State(all[0].Addr) != health.Misconfigured {
			t.Errorf("the server is %v", c.group.State(all[0].Addr))
		}
	})
}

func TestTheCAVerifiesNoAddressIfItProvesNothing(t *testing.T) {
	for name, edit := range map[string]func(*Options){
		"another cluster has it": func(o *Options) { o.Hooks.SharesCA = func() bool { return true } },
		"it is not checked": withUser(func(k *rest.Config) {
			k.CAData = nil
			k.Insecure = true
		}),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all, user := refusingCertificates(t)
			c := run(t, all, user, edit)
			c.await("the credential is omitted", func() bool { return c.group.State(all[0].Addr) == health.Ready })
			c.awaitProbes(all[1].Addr)
			if c.member(all[1].Addr).verified() {
				t.Error("the other address is verified")
			}
		})
	}
}

func TestWhichClustersShareACA(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		start := func(o fakeapi.Options) *Cluster {
			s := fakeapi.New(t, o)
			c := run(t, []*fakeapi.Server{s})
			c.awaitState(s.Addr, "READY")
			return c.Cluster
		}
		prod := start(fakeapi.Options{CA: ca, UID: "prod"})
		for name, c := range map[string]struct {
			other fakeapi.Options
			want  bool
		}{
			"another UID under the same CA": {fakeapi.Options{CA: ca, UID: "test"}, true},
			"the same cluster twice":        {fakeapi.Options{CA: ca, UID: "prod"}, false},
			"another CA":                    {fakeapi.Options{UID: "test"}, false},
		} {
			if got := SharesCA(prod, start(c.other)); got != c.want {
				t.Errorf("%s: %t", name, got)
			}
		}
	})
}

func TestServersAreUsedWhileNoCredentialCanBeObtained(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		var repaired atomic.Bool
		plugin := &clientcmdapi.ExecConfig{
			APIVersion: "client.authentication.k8s.io/v1", Command: filepath.Join(t.TempDir(), "missing"),
			InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		}
		c := run(t, all, withUser(func(k *rest.Config) {
			if repaired.Load() {
				k.BearerToken = "token"
			} else {
				k.ExecProvider = plugin
			}
		}), func(o *Options) { o.Config.Connection.Files = func() []string { return []string{plugin.Command} } })
		for _, s := range all {
			c.awaitUsable(s.Addr)
		}
		for _, u := range c.readStatus().Upstreams {
			if u.State != "READY" || !strings.HasSuffix(u.Reason, "none could be obtained)") {
				t.Errorf("the status has %+v", u)
			}
		}

		repaired.Store(true)
		if err := os.WriteFile(plugin.Command, nil, 0o600); err != nil { // has the kubeconfig read again
			t.Fatal(err)
		}
		c.await("the UID is read", func() bool { return c.Report(noPeer).UID == "fakeapi" && !c.identity.Load().CredentialFails() })
	})
}

func TestAnAddressOfAnotherClusterStaysExcludedAfterARestart(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		own := servers(t, 1)[0]
		other := fakeapi.New(t, fakeapi.Options{CA: own.CA, UID: "other"})
		all := []*fakeapi.Server{own, other}
		dir := t.TempDir()
		options := []func(*Options){func(o *Options) { o.Directory = dir }, withUser(func(k *rest.Config) { k.BearerToken = "token" })}
		first := run(t, all, options...)
		first.awaitState(other.Addr, "MISCONFIGURED")
		first.Close()

		for _, s := range all {
			s.Handle("/*", fakeapi.Unauthorized())
		}
		next := run(t, all, options...)
		next.awaitUsable(own.Addr)
		next.awaitProbes(other.Addr)
		if next.member(other.Addr).verified() {
			t.Error("the CA has verified the other cluster's address")
		}
	})
}

func TestTheCredentialIsRetriedAtAServerThatRefusesAnonymousConnections(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := servers(t, 1)[0]
		var repaired atomic.Bool
		s.Handle("/readyz", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Header.Get("Authorization") == "":
				fakeapi.RST().ServeHTTP(w, r)
			case !repaired.Load():
				fakeapi.Unauthorized().ServeHTTP(w, r)
			}
		}))
		c := run(t, []*fakeapi.Server{s}, withUser(func(k *rest.Config) { k.BearerToken = "token" }))
		c.await("the credential is omitted", c.identity.Load().CredentialFails)
		repaired.Store(true)
		c.awaitState(s.Addr, "READY")
	})
}
