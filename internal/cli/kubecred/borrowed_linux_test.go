package kubecred

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"
)

func TestTheKubeconfigOfTheUserOfSudoIsNotBorrowed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	os.WriteFile(path, nil, 0o600)
	os.Chown(path, 61234, 61234)
	source, root := &Source{user: &api.AuthInfo{LocationOfOrigin: path}}, os.Geteuid() == 0
	for uid, want := range map[string]bool{"61234": false, "61235": root, "": root} {
		if t.Setenv("SUDO_UID", uid); source.Borrowed() != want {
			t.Errorf("with SUDO_UID=%s, want borrowed: %t", uid, want)
		}
	}
}
