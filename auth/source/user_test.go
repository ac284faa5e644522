package source

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// file writes a file that only its owner can read.
func file(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// pair returns the files of a certificate and its key.
func pair(t *testing.T) (certFile, keyFile string) {
	t.Helper()
	certPEM, keyPEM, err := cert.GenerateSelfSignedCertKey("alice", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return file(t, string(certPEM)), file(t, string(keyPEM))
}

// jwt returns an unsigned token that expires at exp.
func jwt(exp time.Time) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"exp":%d}`, exp.Unix())) + ".sig"
}

func TestInteractivePicksTheCredentialAsClientGoDoes(t *testing.T) {
	certFile, keyFile := pair(t)
	withCertificate := rest.TLSClientConfig{CertFile: certFile, KeyFile: keyFile}
	plugin := &clientcmdapi.ExecConfig{Command: "aws", APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.IfAvailableExecInteractiveMode}
	oidc := &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: map[string]string{
		"idp-issuer-url": "https://issuer.invalid", "client-id": "kube", "id-token": jwt(time.Now().Add(time.Hour)), "refresh-token": "r",
	}}
	tokenFile := file(t, "from-file\n")
	for name, c := range map[string]struct {
		config rest.Config
		server string
		kind   string // or the error
		header string // "": none, or it must be fetched
	}{
		"nothing":                        {rest.Config{}, "https://a", anonymous, ""},
		"a token":                        {rest.Config{BearerToken: "t", TLSClientConfig: withCertificate}, "https://a", "token", "Bearer t"},
		"a token file before a token":    {rest.Config{BearerToken: "t", BearerTokenFile: tokenFile}, "https://a", "token file " + tokenFile, "Bearer from-file"},
		"a token for a missing file":     {rest.Config{BearerToken: "t", BearerTokenFile: "/missing"}, "https://a", "token file /missing", "Bearer t"},
		"a missing token file":           {rest.Config{BearerTokenFile: "/missing"}, "https://a", "no such file", ""},
		"a password":                     {rest.Config{Username: "u", Password: "p"}, "https://a", "user name and password", "Basic dTpw"},
		"a token and a password":         {rest.Config{BearerToken: "t", Username: "u"}, "https://a", "both a token and a user name", ""},
		"a plugin":                       {rest.Config{ExecProvider: plugin}, "https://a", "exec plugin aws", ""},
		"a plugin for plain HTTP":        {rest.Config{ExecProvider: plugin}, "http://a", anonymous, ""},
		"a certificate before a plugin":  {rest.Config{ExecProvider: plugin, TLSClientConfig: withCertificate}, "https://a", "client certificate", ""},
		"a provider with a certificate":  {rest.Config{AuthProvider: oidc, TLSClientConfig: withCertificate}, "https://a", "auth-provider oidc", ""},
		"a plugin and a provider":        {rest.Config{AuthProvider: oidc, ExecProvider: plugin}, "https://a", "both exec and auth-provider", ""},
		"a removed provider":             {rest.Config{AuthProvider: &clientcmdapi.AuthProviderConfig{Name: "gcp"}}, "https://a", "install gke-gcloud-auth-plugin", ""},
		"user info of the server":        {rest.Config{}, "http://u:p@a", "user info of the server URL", "Basic dTpw"},
		"a token that a header can't be": {rest.Config{BearerToken: canary + " x"}, "https://a", ErrInvalidToken.Error(), ""},
	} {
		t.Run(name, func(t *testing.T) {
			server, err := url.Parse(c.server)
			if err != nil {
				t.Fatal(err)
			}
			certificate, err := ReadCertificate(&c.config)
			if err != nil {
				t.Fatal(err)
			}
			s, err := Interactive(&c.config, server, certificate)
			if err != nil {
				if !strings.Contains(err.Error(), c.kind) || strings.Contains(err.Error(), canary) {
					t.Errorf("error %v, want %q", err, c.kind)
				}
				return
			}
			if s.Kind != c.kind {
				t.Errorf("the source is %q, want %q", s.Kind, c.kind)
			}
			if s.Fixed != nil && s.Fixed.Authorization.Reveal() != c.header || s.Fixed == nil && s.Fetch == nil {
				t.Errorf("the credential is %v, want %q", s.Fixed, c.header)
			}
		})
	}
}

func TestProviderReturnsItsToken(t *testing.T) {
	token := jwt(time.Now().Add(time.Hour))
	s, err := providerSource(&rest.Config{Host: "https://a", AuthProvider: &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: map[string]string{
		"idp-issuer-url": "https://issuer.invalid", "client-id": "kube", "id-token": token, "refresh-token": "r",
	}}})
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.Fetch(t.Context())
	if err != nil || c.Authorization.Reveal() != "Bearer "+token || c.Validity.Expiry.Sub(c.Validity.Until) != providerUntil {
		t.Errorf("%v, %v", c, err)
	}
	for _, authorization := range []string{"", "Basic x", "Bearer "} {
		if _, err := providerCredential(authorization); err == nil {
			t.Errorf("%q is accepted", authorization)
		}
	}
}

func TestFilesOfADaemon(t *testing.T) {
	certFile, keyFile := pair(t)
	_, otherKey := pair(t)
	public := file(t, "t")
	if err := os.Chmod(public, 0o644); err != nil {
		t.Fatal(err)
	}
	if u, err := TokenFile(file(t, "tok\n")); err != nil || u.Fixed.Authorization.Reveal() != "Bearer tok" || len(u.Files) != 1 || u.TokenFile != u.Files[0] {
		t.Errorf("a token file: %+v, %v", u, err)
	}
	u, err := ClientCertificate(certFile, keyFile)
	if err != nil || u.Certificate == nil || cmp.Diff([]string{certFile, keyFile}, u.Files) != "" || !CertificateExpiry(u.Certificate).After(time.Now()) {
		t.Fatalf("a certificate: %+v, %v", u, err)
	}
	for want, open := range map[string]func() error{
		"can be read or written by others": func() error { _, err := TokenFile(public); return err },
		ErrEmptyToken.Error():              func() error { _, err := TokenFile(file(t, " \n")); return err },
		"is larger than 1 MiB":             func() error { _, err := TokenFile(file(t, strings.Repeat("x", int(bounded.Token)+1))); return err },
		ErrKeyPair.Error():                 func() error { _, err := ClientCertificate(certFile, otherKey); return err },
		ErrEmptyFile.Error():               func() error { _, err := ClientCertificate(certFile, file(t, "")); return err },
		"client key: ": func() error {
			_, err := ReadCertificate(&rest.Config{CertFile: certFile, KeyFile: "/missing"})
			return err
		},
		"client certificate: ": func() error {
			_, err := ReadCertificate(&rest.Config{CertFile: "/missing", KeyFile: keyFile})
			return err
		},
	} {
		if err := open(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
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

func TestKubeconfig(t *testing.T) {
	token := file(t, "from-file")
	path := file(t, strings.ReplaceAll(kubeconfigYAML, "TOKEN", token))
	u, err := Kubeconfig{Path: path}.User()
	if err != nil || u.Fixed.Authorization.Reveal() != "Bearer tok" || u.As.User() != "bob" {
		t.Fatalf("the current context: %+v, %v", u, err)
	}
	c, err := Kubeconfig{Path: path, Context: "x"}.Load()
	if err != nil || c.Host != "https://10.0.0.1:6443" {
		t.Errorf("the cluster: %+v, %v", c, err)
	}
	if u, err := (Kubeconfig{Path: path, Context: "plugin"}).User(); err != nil || u.Kind != "exec plugin /bin/sh" {
		t.Errorf("a plugin: %+v, %v", u, err)
	}
	if diff := cmp.Diff([]string{path, token}, Kubeconfig{Path: path, Context: "files"}.SecretFiles()); diff != "" {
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
		k := Kubeconfig{Path: path, Context: context}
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
		if _, err := (Kubeconfig{Path: file(t, content)}).Load(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), canary) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	if _, err := (Kubeconfig{Path: "/missing"}).Load(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

func TestServiceAccountTokens(t *testing.T) {
	a := ServiceAccount{Credential: "broker", Cluster: "prod", Namespace: "team", ServiceAccount: "dev"}
	answer := Answer{Body: tokenAnswer("tok", time.Now().Add(time.Hour)), Status: http.StatusCreated, Generation: 7}
	var failure error
	u := a.User(func(_ context.Context, cluster, credential, path string, _ []byte) (Answer, error) {
		if cluster != "prod" || credential != "broker" || path != "/api/v1/namespaces/team/serviceaccounts/dev/token" {
			t.Errorf("asked %s as %s for %s", cluster, credential, path)
		}
		return answer, failure
	})
	c, err := u.Fetch(t.Context())
	if err != nil || c.Authorization.Reveal() != "Bearer tok" || c.Bound != (Bound{"prod", 7}) {
		t.Errorf("%+v, %v", c, err)
	}
	for status, want := range map[int]string{
		401: "does not accept credential", 403: "may not request it", 404: "does not exist", 422: "check ttl and audiences", 503: "the cluster returned HTTP 503",
	} {
		answer.Status = status
		if _, err := u.Fetch(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d: error %v, want %q", status, err, want)
		}
	}
	failure = errors.New("no upstream is usable")
	if _, err := u.Fetch(t.Context()); !errors.Is(err, failure) {
		t.Errorf("error %v", err)
	}
}
