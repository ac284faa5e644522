package runfiles

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func setHome(t *testing.T, home string) {
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("SUDO_UID", "")
}

// keptOf makes content the command's kubeconfig, and returns the only file that is kept of it, with its content.
func keptOf(t *testing.T, d *Directory, content []byte) (Kept, string) {
	t.Helper()
	check(t, os.WriteFile(d.kubeconfig(), content, 0o600))
	all, err := d.KeepSaved()
	if err != nil || len(all) != 1 {
		t.Fatalf("kept %v: %v", all, err)
	}
	info, err := os.Stat(all[0].Path)
	check(t, err)
	if runtime.GOOS != "windows" && info.Mode() != 0o600 {
		t.Errorf("the mode is %v", info.Mode())
	}
	kept, err := os.ReadFile(all[0].Path)
	check(t, err)
	if strings.Contains(string(kept), d.token) || d.contains(all[0].Path) {
		t.Errorf("%s is temporary, or has the temporary token:\n%s", all[0].Path, kept)
	}
	return all[0], string(kept)
}

func TestOnlyWhatTheCommandHasSavedIsKept(t *testing.T) {
	home := t.TempDir()
	setHome(t, home)
	d := withKubeconfig(t)
	check(t, os.WriteFile(filepath.Join(d.path, "beside"), []byte("secret"), 0o600))
	type (
		clusters = map[string]*api.Cluster
		users    = map[string]*api.AuthInfo
		contexts = map[string]*api.Context
	)
	fresh := &api.Context{Cluster: "fresh", AuthInfo: "fresh"}
	for name, c := range map[string]struct {
		edit func(*api.Config)
		want api.Config
	}{
		"a new cluster": {
			func(k *api.Config) {
				k.Clusters["fresh"] = &api.Cluster{Server: "https://fresh"}
				k.AuthInfos["fresh"] = &api.AuthInfo{Token: "secret"}
				k.Contexts["fresh"] = fresh
				k.CurrentContext = "fresh"
			},
			api.Config{
				Clusters: clusters{"fresh": {Server: "https://fresh"}}, AuthInfos: users{"fresh": {Token: "secret"}},
				Contexts: contexts{"fresh": fresh}, CurrentContext: "fresh",
			},
		},
		"a key beside the temporary token": {
			func(k *api.Config) { k.AuthInfos[Unnamed].ClientKeyData = []byte("secret") },
			api.Config{
				AuthInfos: users{Unnamed: {ClientKeyData: []byte("secret")}},
				Contexts:  contexts{Unnamed: {Cluster: Unnamed, AuthInfo: Unnamed}}, CurrentContext: Unnamed,
			},
		},
		"files in the temporary directory": {
			func(k *api.Config) {
				k.AuthInfos["fresh"] = &api.AuthInfo{ClientKey: "beside", TokenFile: filepath.Join(d.path, "beside")}
			},
			api.Config{AuthInfos: users{"fresh": {ClientKeyData: []byte("secret"), Token: "secret"}}},
		},
		"the temporary token elsewhere": {
			func(k *api.Config) { k.AuthInfos["fresh"] = &api.AuthInfo{Password: d.token} },
			api.Config{AuthInfos: users{"fresh": {Password: "REDACTED"}}},
		},
	} {
		want, err := clientcmd.Write(c.want)
		check(t, err)
		kept, got := keptOf(t, d, edited(t, d, c.edit))
		if diff := cmp.Diff(string(want), got); diff != "" || filepath.Dir(kept.Path) != filepath.Join(home, ".kube") {
			t.Errorf("%s, in %s: %s", name, kept.Path, diff)
		}
		if again, _ := keptOf(t, d, edited(t, d, c.edit)); again != kept {
			t.Errorf("%s: a repetition has written another file, %s", name, again.Path)
		}
	}
}

func TestAKeptFileThatTheUserHasChangedIsNotOverwritten(t *testing.T) {
	setHome(t, t.TempDir())
	d := withKubeconfig(t)
	first, _ := keptOf(t, d, edited(t, d, refresh))
	check(t, os.WriteFile(first.Path, []byte("another credential"), 0o600))
	keptOf(t, d, edited(t, d, refresh))
	if got, err := os.ReadFile(first.Path); string(got) != "another credential" {
		t.Errorf("%v:\n%s", err, got)
	}
}

func TestAKubeconfigThatCannotBeParsedIsKeptWhole(t *testing.T) {
	setHome(t, t.TempDir())
	d := withKubeconfig(t)
	if _, got := keptOf(t, d, []byte(string(d.written)+"{token: secret")); !strings.HasSuffix(got, "secret") {
		t.Errorf("kept:\n%s", got)
	}
}

func TestWithoutAHomeWhatWasSavedIsKeptBesideTheDirectory(t *testing.T) {
	setHome(t, "")
	d := withKubeconfig(t)
	kept, _ := keptOf(t, d, edited(t, d, refresh))
	check(t, os.Remove(kept.Path))
	if kept.NotAtHome == nil || filepath.Dir(kept.Path) != filepath.Dir(d.path) {
		t.Errorf("%+v", kept)
	}
}

func TestAKubeconfigThatCannotBeReadIsNotDeleted(t *testing.T) {
	setHome(t, t.TempDir())
	d := withKubeconfig(t)
	t.Cleanup(func() { _ = os.RemoveAll(d.path) })
	check(t, os.Truncate(d.kubeconfig(), int64(bounded.File)+1)) // no mode keeps root from reading
	if _, err := d.KeepSaved(); err == nil || !strings.Contains(err.Error(), d.path+" is not deleted") {
		t.Errorf("the error is %v", err)
	}
	check(t, d.Remove())
	_, err := os.Stat(d.kubeconfig())
	check(t, err)
}

func TestNothingIsKeptIfNothingWouldBeLost(t *testing.T) {
	home := t.TempDir()
	setHome(t, home)
	write := func(d *Directory, content []byte) error { return os.WriteFile(d.kubeconfig(), content, 0o600) }
	for name, change := range map[string]func(*Directory) error{
		"no change":    func(*Directory) error { return nil },
		"a deletion":   func(d *Directory) error { return os.Remove(d.kubeconfig()) },
		"a half write": func(d *Directory) error { return write(d, d.written[:len(d.written)-4]) },
		"other contexts and namespaces": func(d *Directory) error {
			return write(d, edited(t, d, func(k *api.Config) {
				k.CurrentContext = "staging"
				k.Contexts[Unnamed].Namespace = "shop"
				k.Contexts["shop"] = &api.Context{Cluster: Unnamed, AuthInfo: Unnamed, Namespace: "shop"}
			}))
		},
		"a link to the user's file": func(d *Directory) error {
			own := filepath.Join(t.TempDir(), "config")
			check(t, os.WriteFile(own, edited(t, d, refresh), 0o600))
			check(t, os.Remove(d.kubeconfig()))
			return os.Symlink(own, d.kubeconfig())
		},
	} {
		d := withKubeconfig(t)
		check(t, change(d))
		all, err := d.KeepSaved()
		if left, _ := os.ReadDir(home); err != nil || len(all)+len(left) > 0 {
			t.Errorf("%s: kept %v, and left %v: %v", name, all, left, err)
		}
	}
}
