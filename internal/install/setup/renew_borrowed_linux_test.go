//go:build slow

package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

func kubeconfigAt(path string) clientcmd.ClientConfig {
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}, &clientcmd.ConfigOverrides{})
}

func TestABorrowedKubeconfigRequestsNoToken(t *testing.T) {
	h, r := firstHost(t)
	write(t, r.Token, h.issues(Lifetime))
	h.api.Take()
	plugin := &api.ExecConfig{Command: "touch", Args: []string{h.root + "/ran"}, APIVersion: "client.authentication.k8s.io/v1beta1"}
	for _, user := range []api.AuthInfo{{Exec: plugin}, {TokenFile: r.Token}, {Token: adminToken}} {
		path := h.kubeconfigOf(t, user, api.Cluster{})
		os.Chmod(path, 0o666)
		h.wantRenewError(t, path, "", "chmod go-w "+path)
		if _, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: kubeconfigAt(path)}); mentions(err, "sudo") {
			t.Errorf("sudo does not help: %v", err)
		}
		if os.Chmod(path, 0o600); os.Geteuid() == 0 {
			os.Chown(filepath.Dir(path), 61234, 61234)
			h.wantRenewError(t, path, "", "belongs to the user 61234", "sudo", "administrator's kubeconfig")
		}
	}
	if sent := h.api.Requests(); len(sent) > 0 {
		t.Errorf("the cluster got %+v", sent)
	}
}

func TestTheOperatorsKubeconfigRequestsAToken(t *testing.T) {
	h, r := firstHost(t)
	path := h.kubeconfigOf(t, api.AuthInfo{Token: adminToken}, api.Cluster{})
	os.Chown(path, 61234, 61234) // only root can
	t.Setenv("SUDO_UID", "61234")
	pipe, w, _ := os.Pipe()
	defer pipe.Close()
	w.Write(must(os.ReadFile(path)))
	w.Close()
	for _, path := range []string{path, fmt.Sprint("/dev/fd/", pipe.Fd())} {
		write(t, r.Token, accountToken("1", Lifetime/2))
		want := h.issues(Lifetime)
		if _, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: kubeconfigAt(path)}); h.files(t)[r.Token] != want {
			t.Errorf("%s: the token is not renewed: %v", path, err)
		}
	}
}

func TestRootOpensNoFileThatAWritableKubeconfigNames(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root opens files on behalf of another user
	}
	h, _ := ownCredentials(t, "ann-canary")
	write(t, h.root+"/secret", "admin-canary")
	path := h.kubeconfigOf(t, api.AuthInfo{TokenFile: h.root + "/secret"}, api.Cluster{})
	os.Chmod(path, 0o666)
	h.wantRenewError(t, path, "", "chmod go-w "+path)
}
