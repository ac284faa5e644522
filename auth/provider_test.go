package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// issuer is an OpenID Connect provider that refreshes ID tokens.
func issuer(t *testing.T, ca *pki.Pair, refresh func() (idToken string, code int)) string {
	t.Helper()
	mux := http.NewServeMux()
	server := httptest.NewTestServer(t, mux)
	server.TLS = serverTLS(ca)
	server.StartTLS()
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"token_endpoint":%q}`, server.URL+"/token")
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, _ *http.Request) {
		token, code := refresh()
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(map[string]string{"access_token": "a", "token_type": "bearer", "id_token": token, "error_description": token})
	})
	return server.URL
}

func oidcUser(issuerURL, clientID, idToken, refreshToken string) clientcmdapi.AuthInfo {
	return clientcmdapi.AuthInfo{AuthProvider: &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: map[string]string{
		"idp-issuer-url": issuerURL, "client-id": clientID, "id-token": idToken, "refresh-token": refreshToken,
	}}}
}

func TestOIDCProviderRefreshesAndPersists(t *testing.T) {
	ca := pki.NewAuthority("test CA")
	fresh := jwt(time.Now().Add(time.Hour))
	var asked atomic.Int32
	url := issuer(t, ca, func() (string, int) { asked.Add(1); return fresh, http.StatusOK })
	user := oidcUser(url, "kube", jwt(time.Now().Add(-time.Hour)), "refresh-me")
	f := newFixture(t, clientcmdapi.NewConfig())
	user.AuthProvider.Config["idp-certificate-authority"] = f.put("ca", string(ca.PEM))
	f.write(kubeconfig("https://127.0.0.1", user))
	k, err := OpenKubeconfig(f.options())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	f.Kubeconfig = k
	if asked.Load() != 0 {
		t.Error("the issuer was asked when the kubeconfig was opened")
	}
	if got := f.token(); got != "Bearer "+fresh || asked.Load() != 1 {
		t.Errorf("token %q after %d refreshes", got, asked.Load())
	}
	l, err := f.Lease(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if left := time.Until(l.validity.Until); left < 59*time.Minute || left > time.Hour {
		t.Errorf("the lease can be used for %s", left)
	}
	// client-go wrote the new token into the kubeconfig, which is not a new user.
	f.reloadNow()
	if got := f.token(); got != "Bearer "+fresh || asked.Load() != 1 {
		t.Errorf("after the persisted kubeconfig was read: token %q, %d refreshes", got, asked.Load())
	}
	if _, err := f.Refused(t.Context(), l); !errors.Is(err, ErrNoNewerCredential) {
		t.Errorf("Refused = %v", err)
	}
}

func TestTwoOIDCUsersOfOneIssuerGetTheirOwnTokens(t *testing.T) {
	alice, bob := jwt(time.Now().Add(time.Hour)), jwt(time.Now().Add(2*time.Hour))
	f := openFixture(t, kubeconfig("https://127.0.0.1", oidcUser("https://issuer.invalid", "kube", alice, "a")))
	g := openFixture(t, kubeconfig("https://127.0.0.1", oidcUser("https://issuer.invalid", "kube", bob, "b")))
	if f.token() != "Bearer "+alice || g.token() != "Bearer "+bob {
		t.Error("one user was given the other's token (kubernetes/kubernetes#78509)")
	}
	f.write(kubeconfig("https://127.0.0.1", oidcUser("https://issuer.invalid", "kube", bob, "b")))
	f.reloadNow()
	if f.token() != "Bearer "+bob {
		t.Error("the kubeconfig's new user was given the old one's token")
	}
}

func TestOIDCErrorQuotesNothingOfTheIssuer(t *testing.T) {
	ca := pki.NewAuthority("test CA")
	url := issuer(t, ca, func() (string, int) { return canary, http.StatusBadRequest })
	f := newFixture(t, clientcmdapi.NewConfig())
	user := oidcUser(url, "kube", jwt(time.Now().Add(-time.Hour)), canary)
	user.AuthProvider.Config["idp-certificate-authority"] = f.put("ca", string(ca.PEM))
	f.write(kubeconfig("https://127.0.0.1", user))
	k, err := OpenKubeconfig(f.options())
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	_, err = k.Lease(t.Context())
	if err == nil || !strings.Contains(err.Error(), "auth-provider oidc: cannot obtain a token") || strings.Contains(err.Error(), canary) {
		t.Errorf("error = %v", err)
	}
}
