package kubecred

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestTheKubeconfigOfTheUserOfSudoIsNotBorrowed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	os.WriteFile(path, []byte("users: [{name: u, user: {}}]"), 0o600)
	os.Chown(path, 61234, 61234)
	named := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}, nil)
	loaded, root := clientcmd.NewDefaultClientConfig(*clientcmd.GetConfigFromFileOrDie(path), nil), os.Geteuid() == 0
	for uid, want := range map[string]bool{"61234": false, "61235": root, "": root} {
		if t.Setenv("SUDO_UID", uid); (Borrowed(named) != nil) != want || (Borrowed(loaded) != nil) != want {
			t.Errorf("with SUDO_UID=%s, want borrowed: %t", uid, want)
		}
	}
}
