package daemon_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const configWithoutContext = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: team, kubeconfig: {path: 'DIR/kubeconfig'}, discovery: {mode: none}}
credentials:
- {name: team, kubeconfig: {path: 'DIR/kubeconfig'}}
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
clients:
- {name: ann, match: [{tokenSHA256: HASH}], grants: [{cluster: team, credential: team, policy: all}]}
listeners:
- {name: proxy, address: "127.0.0.1:0", mode: shared, cluster: team, identify: [bearer]}
audit: {level: None}
stateFile: 'DIR/state.json'
`

// adminsKubeconfig is a host whose cluster and credential name a kubeconfig with the contexts prod and staging. Each
// context's token is its name.
type adminsKubeconfig struct {
	t        *testing.T
	dir      string
	file     *api.Config
	servers  map[string]*fakeapi.Server
	relay    *testdaemon.Relay
	requests int
}

func withAdminsKubeconfig(t *testing.T, test func(*adminsKubeconfig)) {
	testnet.Test(t, func(t *testing.T) {
		h := &adminsKubeconfig{t: t, dir: t.TempDir(), file: api.NewConfig(), servers: map[string]*fakeapi.Server{}}
		for _, name := range []string{"prod", "staging"} {
			s := fakeapi.New(t, fakeapi.Options{})
			h.servers[name] = s
			h.file.Clusters[name] = &api.Cluster{Server: s.URL, CertificateAuthorityData: s.CAPEM}
			h.file.AuthInfos[name] = &api.AuthInfo{Token: name}
			h.file.Contexts[name] = &api.Context{Cluster: name, AuthInfo: name}
		}
		h.useContext("prod")
		h.configure()
		test(h)
	})
}

func (h *adminsKubeconfig) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *adminsKubeconfig) path(name string) string { return filepath.Join(h.dir, name) }

// useContext writes the kubeconfig, and gives a running daemon the time to read it.
func (h *adminsKubeconfig) useContext(name string) {
	h.file.CurrentContext = name
	h.must(clientcmd.WriteToFile(*h.file, h.path("next")))
	h.must(os.Rename(h.path("next"), h.path("kubeconfig")))
	synctest.Sleep(5 * time.Second)
}

// configure writes the configuration with pairs of old and new text.
func (h *adminsKubeconfig) configure(edits ...string) {
	text := strings.NewReplacer(edits...).Replace(configWithoutContext)
	text = strings.NewReplacer("DIR", h.dir, "HASH", testdaemon.TokenMatch("ann").TokenSHA256).Replace(text)
	h.must(os.WriteFile(h.path("config.yaml"), []byte(text), 0o600))
}

func (h *adminsKubeconfig) restart() {
	h.t.Helper()
	h.stop()
	o := daemon.Options{ConfigFile: h.path("config.yaml")}
	o.Load = func() (*config.Configuration, error) { return config.LoadForReload(o.ConfigFile) }
	loaded, err := config.LoadLenient(o.ConfigFile)
	h.must(err)
	h.relay = testdaemon.StartWith(h.t, nil, o, func(cfg *config.Configuration) { *cfg = *loaded })
}

func (h *adminsKubeconfig) stop() {
	if h.relay != nil {
		testdaemon.Stop(h.t, h.relay.Daemon)
	}
}

func (h *adminsKubeconfig) reload() []string {
	h.t.Helper()
	changed, err := h.relay.Daemon.Reload(h.t.Context())
	h.must(err)
	return changed
}

// wantServed fails unless a write reaches the named context's server, with that context's token.
func (h *adminsKubeconfig) wantServed(context string) {
	h.t.Helper()
	synctest.Sleep(5 * time.Second)
	h.requests++
	path := fmt.Sprintf("/api/v1/namespaces/n%d/pods", h.requests)
	reply := h.relay.Do(http.MethodPost, path, "{}", "Authorization", "Bearer ann")
	var got []string
	for name, s := range h.servers {
		for _, r := range s.Requests() {
			if strings.HasPrefix(r.Target, path) {
				got = append(got, name+" got "+r.Header.Get("Authorization"))
			}
		}
	}
	if want := context + " got Bearer " + context; len(got) != 1 || got[0] != want {
		h.t.Errorf("request %d: %q, want %q; the response is %d %s", h.requests, got, want, reply.Code, reply.Body)
	}
}

func (h *adminsKubeconfig) wantProblem(words ...string) {
	h.t.Helper()
	problems := fmt.Sprint(h.relay.Daemon.Status().Problems)
	for _, word := range words {
		if !strings.Contains(problems, word) {
			h.t.Errorf("the status lacks %s: %s", word, problems)
		}
	}
}

func TestUseContextChangesNeitherTheClusterNorTheCredential(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		h.restart()
		h.useContext("staging")
		h.wantServed("prod")
		h.wantProblem(`"prod"`, `"staging"`)
		if n := h.relay.Logs.FilterMessageSnippet("current context has changed").Len(); n != 1 {
			h.t.Errorf("%d warnings in the log", n)
		}
		if changed := fmt.Sprint(h.reload()); strings.Contains(changed, "team") {
			h.t.Errorf("a reload of the same configuration reports %s", changed)
		}
		h.wantServed("prod")
		h.restart()
		h.wantServed("prod")
	})
}

func TestAReloadKeepsTheContextWithoutAStateFile(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		h.configure("stateFile:", "#")
		h.restart()
		h.useContext("staging")
		h.reload()
		h.wantServed("prod")
		h.wantProblem(`"prod"`, `"staging"`)

		h.configure("stateFile:", "#", "credentials:", "- {name: new, kubeconfig: {path: 'DIR/kubeconfig'}}\ncredentials:")
		if _, err := h.relay.Daemon.Reload(h.t.Context()); err == nil || !strings.Contains(err.Error(), "kubeconfig.context") {
			h.t.Errorf("a new cluster that may be either: %v", err)
		}
	})
}

func TestNamingAContextSwitchesToIt(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		h.restart()
		h.useContext("staging")
		h.configure("kubeconfig'}", "kubeconfig', context: staging}")
		h.reload()
		h.configure()
		h.reload()
		h.wantServed("staging")
		h.useContext("prod")
		h.restart()
		h.wantServed("staging")
	})
}

func TestADeletedContextIsNotReplacedByAnotherCluster(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		h.restart()
		delete(h.file.Contexts, "prod")
		h.useContext("staging")
		h.wantServed("prod")
		h.wantProblem(`no longer has the context "prod"`)
		h.stop()
		if _, err := config.LoadLenient(h.path("config.yaml")); err == nil {
			h.t.Error("a start accepts the kubeconfig")
		}
	})
}

func TestADamagedFileOfContextsSendsNoRequestElsewhere(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		file := h.path("state.json.contexts")
		h.restart()
		h.must(os.WriteFile(file, nil, 0o600))
		h.useContext("staging")
		h.restart() // the running daemon has restored the file
		h.wantServed("prod")

		h.stop()
		h.must(os.WriteFile(file, nil, 0o600))
		if _, err := config.LoadLenient(h.path("config.yaml")); err == nil || !strings.Contains(err.Error(), file) {
			h.t.Errorf("a start with two clusters: %v", err)
		}

		delete(h.file.Contexts, "staging")
		h.useContext("prod")
		h.restart()
		h.wantServed("prod")
		if events := fmt.Sprint(h.relay.Daemon.Status().Events); !strings.Contains(events, file) {
			h.t.Errorf("no event names the file: %s", events)
		}
	})
}

func TestWithoutAStateFileTheContextIsKeptInTheCache(t *testing.T) {
	withAdminsKubeconfig(t, func(h *adminsKubeconfig) {
		h.configure("stateFile:", "# stateFile:")
		h.restart()
		h.useContext("staging")
		h.restart()
		h.wantServed("prod")

		h.configure()
		h.restart()
		h.wantServed("prod")
	})
}
