package setup

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// contextPerCluster is a ForClients whose servers are the clusters' names.
func contextPerCluster(cfg *config.Configuration) ([]byte, error) {
	k := api.NewConfig()
	k.AuthInfos["user"] = api.NewAuthInfo()
	for _, c := range cfg.Clusters {
		k.Clusters[c.Name], k.Contexts[c.Name] = &api.Cluster{Server: c.Name}, &api.Context{Cluster: c.Name, AuthInfo: "user"}
	}
	return clientcmd.Write(*k)
}

// withStaging sets up two hosts, and then gives the first a cluster with a listener at a port.
func withStaging(t *testing.T, port int) (first Result, second Joined) {
	t.Helper()
	_, first = firstHost(t)
	second = must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	write(t, filepath.Join(filepath.Dir(second.Config), "kubeconfig"), string(must(contextPerCluster(must(config.Load(second.Config))))))
	dir := filepath.Dir(first.Config)
	write(t, dir+"/staging.token", "of-staging")
	write(t, dir+"/staging.kubeconfig", strings.ReplaceAll(string(must(os.ReadFile(first.Kubeconfig))), "prod", "staging"))
	edit(t, first.Config, "\nclusters:\n", "\nclusters:\n- {name: staging, kubeconfig: {path: "+dir+"/staging.kubeconfig}}\n")
	edit(t, first.Config, "\npolicies:", "- {name: staging, tokenFile: "+dir+"/staging.token}\n\npolicies:")
	edit(t, first.Config, "\nlisteners:\n", fmt.Sprintf("\nlisteners:\n- {name: s, address: \"{address}:%d\", mode: shared, cluster: staging, identify: [uid]}\n", port))
	return first, second
}

func TestABundleBringsMissingFilesAndOnRequestTheConfiguration(t *testing.T) {
	for _, withConfig := range []bool{false, true} {
		first, second := withStaging(t, 0)
		dir := filepath.Dir(second.Config)
		os.Chown(dir+"/prod.token", 1, 2) // only root can
		os.Remove(dir + "/relay.key")
		edit(t, first.Kubeconfig, "apiVersion", "# changed\napiVersion")
		before := filesIn(t, dir)
		must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(newBundle(t, first.Config, "bastion-2")), WithConfig: withConfig, ForClients: contextPerCluster}))
		after, token := filesIn(t, dir), must(os.Stat(dir+"/staging.token"))
		if after[dir+"/staging.token"] != "of-staging" || token.Mode() != 0o600 || *filechange.OwnerOf(token) != *filechange.OwnerOf(must(os.Stat(dir + "/prod.token"))) {
			t.Errorf("the new token has mode %v and owner %v", token.Mode(), filechange.OwnerOf(token))
		}
		if !strings.Contains(after[dir+"/staging.kubeconfig"], dir+"/staging.token") || after[dir+"/relay.key"] == "" {
			t.Errorf("the relay's key is missing, or the new kubeconfig names another host's token:\n%s", after[dir+"/staging.kubeconfig"])
		}
		for _, name := range []string{"config.yaml", "prod.kubeconfig", "kubeconfig"} {
			if changed := after[dir+"/"+name] != before[dir+"/"+name]; changed != withConfig {
				t.Errorf("with the configuration: %t; %s has changed: %t", withConfig, name, changed)
			}
		}
		if withConfig && (after[second.Config] != string(must(os.ReadFile(first.Config))) || after[second.Config+".before"] != before[second.Config]) {
			t.Errorf("the configuration or its copy is wrong:\n%s\n%s", after[second.Config], after[second.Config+".before"])
		}
	}
}

func TestAConfigurationThatDoesNotFitTheHostChangesNothing(t *testing.T) {
	testenv.NeedAddress(t, "127.0.0.2")
	taken := must(net.Listen("tcp", "127.0.0.2:0"))
	defer taken.Close()
	for want, arrange := range map[string]func() (Result, Joined){
		"stop what uses the port": func() (Result, Joined) { return withStaging(t, taken.Addr().(*net.TCPAddr).Port) },
		"put this host's own file there": func() (Result, Joined) {
			first, second := withStaging(t, 0)
			edit(t, first.Config, filepath.Dir(first.Config)+"/staging.token", "/missing/staging.token")
			return first, second
		},
		"cannot replace": func() (Result, Joined) {
			first, second := withStaging(t, 0)
			os.MkdirAll(second.Config+".renewed/in the way", 0o700)
			return first, second
		},
	} {
		first, second := arrange()
		before := filesIn(t, filepath.Dir(second.Config))
		_, err := Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(newBundle(t, first.Config, "bastion-2")), WithConfig: true, ForClients: contextPerCluster})
		if diff := cmp.Diff(before, filesIn(t, filepath.Dir(second.Config))); err == nil || !strings.Contains(err.Error(), want) || diff != "" {
			t.Errorf("%v, want %q; changes:\n%s", err, want, diff)
		}
	}
}
