package kubecred

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func extract(user api.AuthInfo, context string) (*Credential, error) {
	source, err := FromOperator(clientcmd.NewDefaultClientConfig(api.Config{
		Contexts:  map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}, "empty": {}},
		Clusters:  map[string]*api.Cluster{"c": {}},
		AuthInfos: map[string]*api.AuthInfo{"u": &user},
	}, &clientcmd.ConfigOverrides{}), context)
	if err != nil {
		return nil, err
	}
	return source.Credential()
}

func certificateUntil(expiry time.Time) api.AuthInfo {
	pair := pki.NewAuthority("ca").Issue("ann", pki.Client(), pki.Until(expiry))
	return api.AuthInfo{ClientCertificateData: pair.PEM, ClientKeyData: pair.KeyPEM}
}

func TestACredentialThatCannotBeCopiedIsRefusedWithItsReason(t *testing.T) {
	for reason, user := range map[string]api.AuthInfo{
		"exec plugin":         {Exec: &api.ExecConfig{Command: "false"}},
		"auth provider":       {AuthProvider: &api.AuthProviderConfig{Name: "oidc"}},
		"impersonation field": {Token: "canary", ImpersonateGroups: []string{"ops"}},
		"password":            {Password: "canary"},
		"no credential":       {},
		"redacted":            {Token: "REDACTED"},
		"spaces":              {Token: "canary x"},
		"matching pair":       {ClientCertificateData: []byte("x"), ClientKeyData: []byte("canary")},
		"expired":             certificateUntil(time.Now().Add(-time.Minute)),
	} {
		if _, err := extract(user, "c"); !strings.Contains(fmt.Sprint(err), reason) || strings.Contains(err.Error(), "canary") {
			t.Errorf("got %v, want %q and no secret", err, reason)
		}
	}
	for context, reason := range map[string]string{"": "no current context", "x": `no context "x"`, "empty": "lacks its cluster"} {
		if _, err := extract(api.AuthInfo{Token: "t"}, context); !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
	}
}

func TestAStoredCredentialLoadsOnlyForItsPurpose(t *testing.T) {
	store := func(text []byte, err error) string {
		path := filepath.Join(t.TempDir(), "stored")
		if err != nil || os.WriteFile(path, text, 0o600) != nil {
			t.Fatal("cannot store it:", err)
		}
		return path
	}
	for want, user := range map[string]api.AuthInfo{
		`a token of the user "ann", with no known expiry`:                        {Token: "t"},
		`a certificate of the user "ann", which expires at 2100-01-01T00:00:00Z`: certificateUntil(time.Unix(4102444800, 0)),
	} {
		c, err := extract(user, "c")
		if err != nil {
			t.Fatal(err)
		}
		c.User = "ann"
		own, health := store(c.Encode()), store(c.EncodeForHealthChecks("prod", &api.Cluster{Server: "https://prod"}))
		for _, got := range []*Credential{Load(own), LoadForHealthChecks(health)} {
			if got == nil || !got.Equal(c) || got.String() != want || got.SameUser(&Credential{User: "bob"}) {
				t.Errorf("loaded %v, want %s", got, want)
			}
		}
		if Load(health) != nil || LoadForHealthChecks(own) != nil {
			t.Error("a file loads for the other purpose")
		}
	}
}

func TestVerify(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "); {
		case token == "wrong":
			w.WriteHeader(http.StatusUnauthorized)
		case token == "ann" && r.Method == http.MethodGet:
			w.WriteHeader(http.StatusForbidden)
		case token == "unlucky":
			w.WriteHeader(http.StatusInternalServerError)
		case token == "old" && strings.HasSuffix(r.URL.Path, "/selfsubjectreviews"):
			w.WriteHeader(http.StatusNotFound)
		default:
			w.WriteHeader(http.StatusCreated)
			fmt.Fprintf(w, `{"status":{"allowed":%t,"userInfo":{"username":%q}}}`, token == "root", token)
		}
	}))
	defer server.Close()
	cluster := &api.Cluster{
		Server:                   strings.Replace(server.URL, "https", "http", 1), // it gets no credential
		CertificateAuthorityData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
	}
	for token, want := range map[string]string{
		"ann": "ann false <nil>", "root": "root true <nil>", "old": "(unknown) false <nil>",
		"wrong": "refuses the token", "unlucky": "cannot verify the token at the cluster: a credential is sent only to an https://",
	} {
		c := credentialOf(&api.AuthInfo{Token: token})
		if got := c.Forbidden(t.Context(), cluster, []string{server.URL}, "/api"); got != (token == "ann") {
			t.Errorf("%s: forbidden: %t", token, got)
		}
		admin, err := c.Verify(t.Context(), cluster, []string{server.URL + "/"})
		if got := fmt.Sprintln(c.User, admin, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", token, got, want)
		}
	}
}
