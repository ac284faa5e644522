package source

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// refusedMode reports whether err says that a file's mode is the reason.
func refusedMode(err error, path string) bool {
	return err != nil && strings.Contains(err.Error(), path+" can be ")
}

// Whoever can write what a kubeconfig names, or read its secrets, could act for
// kuberelay.
func TestFilesThatAKubeconfigNamesAreTrustedOrRefused(t *testing.T) {
	certFile, keyFile := pair(t)
	ca, _ := pair(t)
	token := file(t, "token")
	program := script(t, ":").config.Command
	for name, c := range map[string]struct {
		path string
		mode fs.FileMode
		user clientcmdapi.AuthInfo
	}{
		"the certificate authority": {ca, 0o666, clientcmdapi.AuthInfo{Token: "tok"}},
		"the certificate":           {certFile, 0o666, clientcmdapi.AuthInfo{ClientCertificate: certFile, ClientKey: keyFile}},
		"the key":                   {keyFile, 0o644, clientcmdapi.AuthInfo{ClientCertificate: certFile, ClientKey: keyFile}},
		"the token":                 {token, 0o644, clientcmdapi.AuthInfo{TokenFile: token}},
		"the exec plugin": {program, 0o777, clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{
			Command: program, APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			kubeconfig := filepath.Join(t.TempDir(), "config")
			err := clientcmd.WriteToFile(clientcmdapi.Config{
				Clusters:       map[string]*clientcmdapi.Cluster{"c": {Server: "https://10.0.0.1", CertificateAuthority: ca}},
				AuthInfos:      map[string]*clientcmdapi.AuthInfo{"u": &c.user},
				Contexts:       map[string]*clientcmdapi.Context{"x": {Cluster: "c", AuthInfo: "u"}},
				CurrentContext: "x",
			}, kubeconfig)
			if err != nil {
				t.Fatal(err)
			}
			read := func() error {
				k := Kubeconfig{Path: kubeconfig}
				_, err := k.Load()
				if err == nil {
					_, err = k.User()
				}
				return err
			}
			if err := read(); err != nil {
				t.Fatalf("before the change: %v", err)
			}
			if err := os.Chmod(c.path, c.mode); err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := os.Chmod(c.path, 0o700); err != nil {
					t.Fatal(err)
				}
			}()
			if err := read(); !refusedMode(err, c.path) {
				t.Errorf("%v, want %s refused for its mode", err, c.path)
			}
		})
	}
}

// A program that others can replace while kuberelay runs is not run.
func TestAPluginIsCheckedBeforeEachRun(t *testing.T) {
	path := script(t, answer(`{"token":"tok"}`)).config.Command
	u, err := Plugin{Command: path}.User()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); !refusedMode(err, path) {
		t.Errorf("%v, want the program refused for its mode", err)
	}
	if _, err := (Plugin{Command: path}).User(); !refusedMode(err, path) {
		t.Errorf("opened again: %v, want the program refused for its mode", err)
	}
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); err != nil {
		t.Errorf("with its old mode: %v", err)
	}
}
