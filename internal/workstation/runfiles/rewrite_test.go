package runfiles

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"
)

func withKubeconfig(t *testing.T) *Directory {
	t.Helper()
	d := create(t)
	t.Cleanup(func() { check(t, d.Remove()) })
	check(t, d.WriteKubeconfig(Access{Address: "127.0.0.1:64431", Token: "throwaway", Contexts: []string{"staging"}}))
	return d
}

func edited(t *testing.T, d *Directory, edit func(*api.Config)) []byte {
	t.Helper()
	k, err := clientcmd.Load(d.written)
	check(t, err)
	edit(k)
	content, err := clientcmd.Write(*k)
	check(t, err)
	return content
}

func refresh(k *api.Config) { k.Clusters[Unnamed].Server = "https://127.0.0.1:6443" }

func TestAnotherServerOrCredentialIsARewrite(t *testing.T) {
	d := withKubeconfig(t)
	user := func(u api.AuthInfo) func(*api.Config) { return func(k *api.Config) { k.AuthInfos["admin"] = &u } }
	admin := RewrittenError{"user", "admin"}
	for name, c := range map[string]struct {
		edit func(*api.Config)
		want RewrittenError
	}{
		"a refreshed cluster": {refresh, RewrittenError{"cluster", Unnamed}},
		"a new cluster":       {func(k *api.Config) { k.Clusters["eks"] = &api.Cluster{Server: "https://eks"} }, RewrittenError{"cluster", "eks"}},
		"a token":             {user(api.AuthInfo{Token: "real"}), admin},
		"a token file":        {user(api.AuthInfo{TokenFile: "token"}), admin},
		"a certificate":       {user(api.AuthInfo{ClientCertificateData: []byte("PEM")}), admin},
		"a plugin":            {user(api.AuthInfo{Exec: &api.ExecConfig{Command: "aws"}}), admin},
	} {
		content := edited(t, d, c.edit)
		if diff := cmp.Diff(error(&c.want), d.checkEntries(content)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	if err := d.checkEntries([]byte(`{"clusters":[{"name":"a","cluster":{"server":"https://eks"}}]}`)); err == nil || !strings.Contains(err.Error(), `"a"`) {
		t.Errorf("JSON without a line feed: %v", err)
	}
}

func TestNoBeginningOfAHarmlessKubeconfigIsARewrite(t *testing.T) {
	d := withKubeconfig(t)
	content := edited(t, d, func(k *api.Config) {
		k.CurrentContext = "staging"
		k.Contexts[Unnamed].Namespace = "shop"
		for _, c := range k.Clusters {
			c.CertificateAuthorityData = []byte("another CA")
		}
		k.Clusters["renamed"] = &api.Cluster{Server: k.Clusters[Unnamed].Server + "/", InsecureSkipTLSVerify: true}
		k.AuthInfos["nobody"] = new(api.AuthInfo)
	})
	asJSON, err := yaml.YAMLToJSON(content)
	check(t, err)
	for _, whole := range [][]byte{content, asJSON} {
		for n := range len(whole) + 1 {
			if err := d.checkEntries(whole[:n]); err != nil {
				t.Fatalf("%v:\n%s", err, whole[:n])
			}
		}
	}
}

func TestTheWatchNoticesEachWayOfWritingAndRestoresTheFile(t *testing.T) {
	for name, replace := range map[string]func(own, path string) error{
		"in place": func(own, path string) error {
			content, err := os.ReadFile(own)
			return errors.Join(err, os.WriteFile(path, content, 0o600))
		},
		"by rename": func(own, path string) error {
			return errors.Join(os.Link(own, path+".new"), os.Rename(path+".new", path))
		},
		"as a link": func(own, path string) error { return errors.Join(os.Remove(path), os.Symlink(own, path)) },
	} {
		t.Run(name, func(t *testing.T) {
			d := withKubeconfig(t)
			own, content := filepath.Join(t.TempDir(), "config"), edited(t, d, refresh)
			check(t, os.WriteFile(own, content, 0o600))
			result := make(chan error)
			go func() { result <- d.WatchKubeconfig(t.Context()) }()
			check(t, replace(own, d.kubeconfig()))
			if err := <-result; !errors.As(err, new(*RewrittenError)) {
				t.Errorf("the watch returns %v", err)
			}
			for path, want := range map[string][]byte{own: content, d.kubeconfig(): d.written} {
				if got, err := os.ReadFile(path); string(got) != string(want) {
					t.Errorf("%s: %v:\n%s", path, err, got)
				}
			}
		})
	}
}

func TestTheWatchChecksOnceMoreAtItsEnd(t *testing.T) {
	d := withKubeconfig(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	check(t, os.Remove(d.kubeconfig()))
	check(t, d.WatchKubeconfig(ended))
	check(t, os.WriteFile(d.kubeconfig(), edited(t, d, refresh), 0o600))
	if d.WatchKubeconfig(ended) == nil {
		t.Error("the rewrite was missed")
	}
}
