package source

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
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
		"nothing":                        {rest.Config{}, "https://a", Anonymous, ""},
		"a token":                        {rest.Config{BearerToken: "t", TLSClientConfig: withCertificate}, "https://a", "token", "Bearer t"},
		"a token file before a token":    {rest.Config{BearerToken: "t", BearerTokenFile: tokenFile}, "https://a", "token file " + tokenFile, "Bearer from-file"},
		"a token for a missing file":     {rest.Config{BearerToken: "t", BearerTokenFile: "/missing"}, "https://a", "token file /missing", "Bearer t"},
		"a missing token file":           {rest.Config{BearerTokenFile: "/missing"}, "https://a", "no such file", ""},
		"a password":                     {rest.Config{Username: "u", Password: "p"}, "https://a", "user name and password", "Basic dTpw"},
		"a token and a password":         {rest.Config{BearerToken: "t", Username: "u"}, "https://a", "both a token and a user name", ""},
		"a plugin":                       {rest.Config{ExecProvider: plugin}, "https://a", "exec plugin aws", ""},
		"a plugin for plain HTTP":        {rest.Config{ExecProvider: plugin}, "http://a", Anonymous, ""},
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

func TestADaemonsPluginHasTheDaemonsTimeout(t *testing.T) {
	c := &rest.Config{ExecProvider: &clientcmdapi.ExecConfig{
		Command: "aws", APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
	}}
	s, err := Confined(c, &url.URL{Scheme: "https", Host: "a"}, nil)
	if err != nil || s.Kind != "exec plugin aws" || s.Timeout != DaemonTimeout {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestAConfigNamesItsFilesAndItsImpersonatedUser(t *testing.T) {
	c := &rest.Config{CAFile: "ca", BearerTokenFile: "token", Impersonate: rest.ImpersonationConfig{UserName: "bob"}}
	if got := Files(c); !slices.Equal(got, []string{"ca", "token"}) {
		t.Errorf("files %q, want ca and token", got)
	}
	if as, err := Impersonated(c); err != nil || as.User() != "bob" {
		t.Errorf("impersonates %q, %v, want bob", as.User(), err)
	}
}
