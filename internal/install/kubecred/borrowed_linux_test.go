package kubecred

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestTheKubeconfigOfTheUserOfSudoIsNotBorrowed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	os.WriteFile(path, []byte("users: [{name: u, user: {}}]"), 0o600)
	os.Chown(path, 61234, 61234)
	root := os.Geteuid() == 0
	for uid, want := range map[string]bool{"61234": false, "61235": root, "": root} {
		if t.Setenv("SUDO_UID", uid); (Borrowed(kubeconfigAt(path)) != nil) != want {
			t.Errorf("with SUDO_UID=%s, want borrowed: %t", uid, want)
		}
	}
}

func kubeconfigAt(path string) clientcmd.ClientConfig {
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}, &clientcmd.ConfigOverrides{})
}

func TestAPipeIsBorrowedOnlyForRoot(t *testing.T) {
	pipe, w, _ := os.Pipe()
	defer pipe.Close()
	w.Close()
	if err := Borrowed(kubeconfigAt(fmt.Sprint("/dev/fd/", pipe.Fd()))); (err != nil) != (os.Geteuid() == 0) {
		t.Errorf("as the user %d: %v", os.Geteuid(), err)
	}
}

func TestNamedFilesAreReadOnlyIfOneUserControlsTheKubeconfig(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can open files as another user
	}
	for name, c := range map[string]struct{ script, path, refusal string }{
		"the owner's alone":                            {"", "k", ""},
		"writable by everybody":                        {"chmod 666 k", "k", "chmod go-w"},
		"another user's link":                          {"ln -s k l; chown -h 61234 l", "l", "belongs to the user 61234"},
		"another user's file in the owner's directory": {"chown nobody .; chown 61234 k", "k", "belongs to the user 61234"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := layOut(t, "k k 'tokenFile: home/token'; chown nobody k\n"+c.script)
			source, err := FromOperator(kubeconfigAt(dir+"/"+c.path), "")
			if err == nil {
				_, err = source.Credential()
			}
			if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}
