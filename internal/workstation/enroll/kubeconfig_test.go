package enroll

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

var (
	bastion       = &Host{&url.URL{Scheme: "https", Host: "b:1"}, []byte("authority")}
	plugin        = &api.ExecConfig{Command: "kuberelay", Args: []string{"login"}}
	prod, staging = Target{Cluster: "prod", Server: "https://b:1"}, Target{Cluster: "staging", Server: "https://b:2"}
)

func save(t *testing.T, files []string, h *Host, want Saved, targets ...Target) {
	t.Helper()
	if diff := cmp.Diff(want, must(must(Open(files, h)).Save(targets, plugin))); diff != "" {
		t.Fatal(diff)
	}
}

func TestOnlyOwnEntriesAreChanged(t *testing.T) {
	dir := t.TempDir()
	files := []string{filepath.Join(dir, "missing"), filepath.Join(dir, "first"), "", filepath.Join(dir, "second")}
	os.WriteFile(files[1], []byte("\ufeffcurrent-context: prod\r\ncontexts: [{name: prod, context: {cluster: prod@b:1, user: kuberelay@b:1}}]\r\n"+
		"clusters: [{name: prod@b:1, cluster: {server: 'https://mine', certificate-authority: ca.crt}}]\r\nusers: [{name: kuberelay@b:1, user: {token: mine}}]\r\n"), 0o600)
	os.WriteFile(files[3], []byte("contexts: [{name: staging, context: {cluster: x}}]"), 0o600)
	before := must(clientcmd.LoadFromFile(files[1]))
	for range 2 {
		save(t, files, bastion, Saved{Contexts: []string{"prod@b:1", "staging@b:1"}, Current: "prod"}, prod, staging)
	}
	after := must(clientcmd.LoadFromFile(files[1]))
	if diff := cmp.Diff([]any{before.Contexts["prod"], before.Clusters["prod@b:1"], before.AuthInfos["kuberelay@b:1"]},
		[]any{after.Contexts["prod"], after.Clusters["prod@b:1"], after.AuthInfos["kuberelay@b:1"]}); diff != "" {
		t.Error(diff)
	}
	c := after.Contexts["prod@b:1"]
	if after.Clusters[c.Cluster].Server != prod.Server || after.AuthInfos[c.AuthInfo].Exec.Command != "kuberelay" || len(after.Clusters) != 3 || len(after.AuthInfos) != 2 {
		t.Errorf("%s", must(os.ReadFile(files[1])))
	}
}

func TestASecondLoginKeepsThePersonsChanges(t *testing.T) {
	files := []string{filepath.Join(t.TempDir(), ".kube", "config")}
	save(t, files, bastion, Saved{Contexts: []string{"prod", "staging"}, Current: "prod"}, prod, staging)
	other := &Host{URL: &url.URL{Scheme: "https", Host: "c"}}
	if k := must(Open(files, other)); k.Exec != nil || k.Authority != nil {
		t.Errorf("another host is known: %+v", k)
	}
	save(t, files, other, Saved{Contexts: []string{"prod@c"}, Current: "prod"}, Target{Cluster: "prod", Server: "https://c"})
	k := must(clientcmd.LoadFromFile(files[0]))
	k.Contexts["s"], k.Contexts["staging"].Namespace = k.Contexts["staging"], "shop"
	delete(k.Contexts, "staging")
	clientcmd.WriteToFile(*k, files[0])
	if k := must(Open(files, bastion)); k.Exec == nil || string(k.Authority) != "authority" {
		t.Errorf("the host is not known: %+v", k)
	}

	save(t, files, bastion, Saved{Contexts: []string{"s"}, Current: "prod"}, Target{Cluster: "prod"}, staging)
	save(t, files, bastion, Saved{Contexts: []string{"s"}, Removed: []string{"prod"}, Current: "prod"}, Target{Cluster: "staging", Server: "https://b:3"})
	k = must(clientcmd.LoadFromFile(files[0]))
	if s := k.Contexts["s"]; s.Namespace != "shop" || k.Clusters[s.Cluster].Server != "https://b:3" || len(k.Contexts) != 2 || len(k.Clusters) != 2 {
		t.Errorf("%s", must(os.ReadFile(files[0])))
	}
}

func TestAnUnusableKubeconfigIsNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	k := must(Open([]string{filepath.Join(file, "below")}, bastion))
	os.WriteFile(file, []byte("a: ["), 0o600)
	_, err := Open([]string{file}, bastion)
	wantError(t, err, file)
	_, err = k.Save([]Target{prod}, plugin)
	wantError(t, err, "cannot create the kubeconfig")
}

func TestMalformedKubeconfigIsExplained(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte("some text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open([]string{file}, bastion); err == nil || !strings.HasPrefix(err.Error(), file+" is not a valid kubeconfig") {
		t.Errorf("the error is %v", err)
	}
}

func TestASecondLoginGivesNoContextACopiedEntry(t *testing.T) {
	const user, cluster = "kuberelay@b:1", "prod@b:1"
	for name, c := range map[string]struct {
		edit          func(*api.Config)
		prod, staging string // the users of these contexts
	}{
		"the original has its name": {func(*api.Config) {}, user, user},
		"the original was renamed": {func(k *api.Config) {
			k.AuthInfos["me"] = k.AuthInfos[user]
			k.Contexts["prod"].AuthInfo = "me"
			delete(k.AuthInfos, user)
		}, "me", "me"},
		"the original user and cluster were deleted": {func(k *api.Config) {
			delete(k.AuthInfos, user)
			k.Contexts["prod"].Cluster = "gone"
		}, user, user},
		"the original impersonates too": {func(k *api.Config) { k.AuthInfos[user].Impersonate = "viewer" }, user, user},
		"the context has another user": {func(k *api.Config) {
			k.AuthInfos["viewer"] = api.NewAuthInfo()
			k.Contexts["prod"].AuthInfo = "viewer"
		}, "viewer", user},
	} {
		t.Run(name, func(t *testing.T) {
			files := []string{filepath.Join(t.TempDir(), "config")}
			save(t, files, bastion, Saved{Contexts: []string{"prod"}, Current: "prod"}, prod)
			k := must(clientcmd.LoadFromFile(files[0]))
			k.AuthInfos["admin"] = k.AuthInfos[user].DeepCopy()
			k.AuthInfos["admin"].Impersonate = "cluster-admin"
			k.Clusters["admin"] = k.Clusters[cluster].DeepCopy()
			k.Contexts["admin"] = k.Contexts["prod"].DeepCopy()
			k.Contexts["admin"].AuthInfo = "admin"
			k.Contexts["admin"].Cluster = "admin"
			k.CurrentContext = ""
			c.edit(k)
			clientcmd.WriteToFile(*k, files[0])

			moved := Target{Cluster: "prod", Server: "https://b:3"}
			changed := &api.ExecConfig{Command: "kuberelay", Args: []string{"login", "--scope=email"}}
			must(must(Open(files, bastion)).Save([]Target{moved, staging}, changed))
			k = must(clientcmd.LoadFromFile(files[0]))
			got := []string{
				k.CurrentContext, k.Contexts["prod"].AuthInfo, k.Contexts["staging"].AuthInfo, k.Contexts["admin"].AuthInfo,
				k.Contexts["prod"].Cluster, k.Clusters[cluster].Server, k.Clusters["admin"].Server,
				k.AuthInfos[c.staging].Exec.Args[1], strings.Join(k.AuthInfos["admin"].Exec.Args, " "),
			}
			want := []string{"prod", c.prod, c.staging, "admin", cluster, moved.Server, moved.Server, "--scope=email", "login --scope=email"}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
