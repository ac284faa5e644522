package auth

import (
	"errors"
	"os"
	"testing"

	clientauthenticationv1 "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestThePluginOfATrustedKubeconfigIsCheckedBeforeEachRun(t *testing.T) {
	f := newFixture(t, clientcmdapi.NewConfig())
	t.Setenv("CREDENTIALS_DIRECTORY", f.dir)
	f.put("out", answer(t, &clientauthenticationv1.ExecCredentialStatus{Token: "from-systemd"}))
	user := fakeExec.DeepCopy()
	user.Exec.Command = f.put("plugin", "#!/bin/sh\ncd \"${CREDENTIALS_DIRECTORY:?}\" && echo run >>runs && cat out\n")
	if err := os.Chmod(user.Exec.Command, 0o700); err != nil {
		t.Fatal(err)
	}
	config := kubeconfig("https://127.0.0.1", *user)
	f.write(config)
	f.openTrusted()
	first, err := f.Lease(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(user.Exec.Command, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Refused(t.Context(), first); !errors.As(err, new(*fileperm.Error)) {
		t.Errorf("Refused() = %v, want an error about the plugin's mode", err)
	}
	if runs := len(f.runs()); runs != 1 {
		t.Errorf("the plugin ran %d times, want only once, while it was safe", runs)
	}
	if got := openFixture(t, config).token(); got != "Bearer from-systemd" {
		t.Errorf("a user's own kubeconfig gives %q, want the plugin to run as under kubectl", got)
	}
}
