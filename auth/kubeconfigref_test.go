package auth

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"
)

// privateFile writes a file that only its owner can read.
func privateFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// keyPairFiles returns the files of a certificate and its key.
func keyPairFiles(t *testing.T) (certFile, keyFile string) {
	t.Helper()
	certPEM, keyPEM, err := cert.GenerateSelfSignedCertKey("alice", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return privateFile(t, string(certPEM)), privateFile(t, string(keyPEM))
}

const kubeconfigYAML = `
apiVersion: v1
kind: Config
current-context: x
clusters: [{name: c, cluster: {server: "https://10.0.0.1:6443"}}, {name: proxied, cluster: {server: "https://a", proxy-url: "ftp://u:` + canary + `@b"}}, {name: none, cluster: {}}]
contexts:
- {name: x, context: {cluster: c, user: alice}}
- {name: files, context: {cluster: c, user: files}}
- {name: proxied, context: {cluster: proxied, user: alice}}
- {name: nowhere, context: {cluster: none, user: alice}}
- {name: nobody, context: {cluster: c}}
- {name: stranger, context: {cluster: c, user: stranger}}
- {name: anonymous, context: {cluster: c, user: anonymous}}
- {name: provider, context: {cluster: c, user: provider}}
- {name: plugin, context: {cluster: c, user: plugin}}
- {name: missing, context: {cluster: c, user: missing}}
users:
- {name: alice, user: {token: tok, as: bob, as-groups: [dev]}}
- {name: files, user: {tokenFile: TOKEN}}
- {name: anonymous, user: {}}
- {name: provider, user: {auth-provider: {name: oidc}}}
- {name: plugin, user: {exec: {command: /bin/sh, apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, provideClusterInfo: true}}}
- {name: missing, user: {client-certificate: /missing, client-key: /missing}}
`

func TestAKubeconfigRefLoadsItsContext(t *testing.T) {
	token := privateFile(t, "from-file")
	path := privateFile(t, strings.ReplaceAll(kubeconfigYAML, "TOKEN", token))
	u, err := (&KubeconfigRef{Path: path}).User()
	if err != nil || u.Fixed.Authorization.Reveal() != "Bearer tok" || u.As.User() != "bob" {
		t.Fatalf("the current context: %+v, %v", u, err)
	}
	c, err := (&KubeconfigRef{Path: path, Context: "x"}).Load()
	if err != nil || c.Host != "https://10.0.0.1:6443" {
		t.Errorf("the cluster: %+v, %v", c, err)
	}
	if u, err := (&KubeconfigRef{Path: path, Context: "plugin"}).User(); err != nil || u.Kind != "exec plugin /bin/sh" {
		t.Errorf("a plugin: %+v, %v", u, err)
	}
	if diff := cmp.Diff([]string{path, token}, (&KubeconfigRef{Path: path, Context: "files"}).secretFiles()); diff != "" {
		t.Errorf("secret files (-want +got):\n%s", diff)
	}
	for context, want := range map[string]string{
		"proxied":   errProxyURL.Error(),
		"nowhere":   "no server found",
		"stranger":  `the user "stranger" does not exist`,
		"y":         `has no context "y"`,
		"nobody":    "the context has no user",
		"anonymous": "anonymous access is refused",
		"provider":  "is not supported in a daemon",
		"missing":   "/missing",
	} {
		k := KubeconfigRef{Path: path, Context: context}
		_, err := k.Load()
		if err == nil {
			_, err = k.User()
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), canary) {
			t.Errorf("%s: error %v, want %q", context, err, want)
		}
	}
	for content, want := range map[string]string{
		"users: [" + canary:                  "is not a valid kubeconfig",
		"apiVersion: v1\nkind: Config\n":     "has no current-context",
		"apiVersion: v1\nkind: Config\nx: {": "is not a valid kubeconfig",
	} {
		if _, err := (&KubeconfigRef{Path: privateFile(t, content)}).Load(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), canary) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	if _, err := (&KubeconfigRef{Path: "/missing"}).Load(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

// Whoever can write what a kubeconfig names, or read its secrets, could act for
// kuberelay.
func TestFilesThatAKubeconfigNamesAreTrustedOrRefused(t *testing.T) {
	certFile, keyFile := keyPairFiles(t)
	ca, _ := keyPairFiles(t)
	token := privateFile(t, "token")
	program := privateFile(t, "#!/bin/sh\n")
	if err := os.Chmod(program, 0o700); err != nil {
		t.Fatal(err)
	}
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
				k := KubeconfigRef{Path: kubeconfig}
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
			if err := read(); err == nil || !strings.Contains(err.Error(), c.path+" can be ") {
				t.Errorf("%v, want %s refused for its mode", err, c.path)
			}
		})
	}
}
