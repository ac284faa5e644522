package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
)

const otherServer = "https://other.invalid"

// useOtherContext saves the contexts as a daemon does. It then adds a cluster to the first kubeconfig, and makes
// that the current one. It returns the file and the server that the daemon stays with.
func useOtherContext(t *testing.T, configFile string) (kubeconfig, server string) {
	t.Helper()
	cfg := must(config.Load(configFile))
	must(new(keptcontext.Saver).Save(cfg.KeptContexts))
	server = must(cfg.Clusters[0].Connection.Load()).Host
	kubeconfig = cfg.Clusters[0].Kubeconfig.Path
	k := must(clientcmd.LoadFromFile(kubeconfig))
	k.Clusters["other"] = &api.Cluster{Server: otherServer}
	k.AuthInfos["other"] = &api.AuthInfo{Token: "other"}
	k.Contexts["other"] = &api.Context{Cluster: "other", AuthInfo: "other"}
	k.CurrentContext = "other"
	write(t, kubeconfig, string(must(clientcmd.Write(*k))))
	return kubeconfig, server
}

func servedBy(configFile string) string {
	return must(must(config.Load(configFile)).Clusters[0].Connection.Load()).Host
}

func TestCommandsUseTheContextThatTheDaemonKeeps(t *testing.T) {
	f := newFurtherCluster(t)
	_, want := useOtherContext(t, f.Config)
	_, cfg, err := configdir.ReadConfig(f.Config)
	if err != nil {
		t.Fatal(err)
	}
	if got := must(serverOf(&cfg.Clusters[0])).Server; got != want {
		t.Errorf("the server is %s, want %s", got, want)
	}
	f.staging.admin = f.prod.admin
	if _, err := f.add(t); !mentions(err, "already served as the cluster prod") {
		t.Errorf("adding the same cluster again: %v", err)
	}
}

func TestANewHostGetsTheContextThatThisHostKeeps(t *testing.T) {
	_, first := firstHost(t)
	_, want := useOtherContext(t, first.Config)
	dir := t.TempDir()
	write(t, filepath.Join(dir, "state.json.contexts"),
		`{"version": 1, "kubeconfigs": {"`+dir+`/prod.kubeconfig": {"context": "other", "entries": ["cluster prod"]}}}`)
	joined := must(join(t, bundleFor(t, first.Config, "bastion-2"), dir))
	if got := servedBy(joined.Config); got != want {
		t.Errorf("the new host serves %s, want %s", got, want)
	}
}

func TestNoHostIsAddedThatMayUseAnotherContext(t *testing.T) {
	_, first := firstHost(t)
	outside := filepath.Join(t.TempDir(), "admin.kubeconfig")
	write(t, outside, string(must(os.ReadFile(first.Kubeconfig))))
	edit(t, first.Config, first.Kubeconfig, outside)
	useOtherContext(t, first.Config)
	if _, _, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2"}); !mentions(err, keptcontext.Remedy) {
		t.Errorf("error: %v", err)
	}
}

func TestAnUpdateHasNoCurrentContextThatIsInDoubt(t *testing.T) {
	_, first := firstHost(t)
	bundleFor(t, first.Config, "bastion-2")
	useOtherContext(t, first.Config)
	write(t, first.State+".contexts", "{")
	if _, _, err := add(t, AddOptions{Config: first.Config, Name: "bastion-3"}); !mentions(err, first.State+".contexts") {
		t.Errorf("adding a host: %v", err)
	}

	running := loneProcess(history.HashOfFile(first.Config)).status()
	b, err := Sender{first.Config}.Bundle(t.Context(), running, hostupdate.Receiver{Name: "bastion-2"})
	if err != nil || !mentions(b.Warnings, first.State+".contexts") {
		t.Fatalf("%q, %v", b.Warnings, err)
	}
	for _, f := range must(hostbundle.Read(bytes.NewReader(b.Text))).Files {
		if strings.HasSuffix(f.Name, ".kubeconfig") && must(clientcmd.Load(f.Content)).CurrentContext != "" {
			t.Errorf("%s has a current context", f.Name)
		}
	}
}
