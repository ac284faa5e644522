package auth

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// wantPanicked wants an error that says what happened, and not with which value.
func wantPanicked(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, guard.ErrPanicked) || strings.Contains(err.Error(), plant.Secret) {
		t.Errorf("%v, want %v", err, guard.ErrPanicked)
	}
}

// Whoever waits for a credential gets an error when its fetch panics, and a
// credential with the next fetch.
func TestPanicInAFetchFailsOnlyThatFetch(t *testing.T) {
	withPlugin(t, &fakePlugin{ttl: time.Hour}, func(t *testing.T, f *fixture) {
		plant.At(t, "credential fetch")
		_, err := f.Lease(t.Context())
		wantPanicked(t, err)
		synctest.Sleep(firstBackoff)
		l, err := f.Lease(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		plant.At(t, "refused credential")
		_, err = f.Refused(t.Context(), l)
		wantPanicked(t, err)
		synctest.Sleep(forcedRefreshInterval)
		if newer, err := f.Refused(t.Context(), l); err != nil || newer.same(l) {
			t.Errorf("%v, want another credential", err)
		}
	})
}

func TestPanicInAnAuthProviderFailsOnlyThatFetch(t *testing.T) {
	ca := pki.NewAuthority("test CA")
	url := issuer(t, ca, func() (string, int) { return jwt(time.Now().Add(time.Hour)), http.StatusOK })
	user := oidcUser(url, "kube", jwt(time.Now().Add(-time.Hour)), "refresh-me")
	f := newFixture(t, clientcmdapi.NewConfig())
	user.AuthProvider.Config["idp-certificate-authority"] = f.put("ca", string(ca.PEM))
	f.write(kubeconfig("https://127.0.0.1", user))
	k, err := OpenKubeconfig(f.options())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	plant.At(t, "auth provider")
	_, err = k.Lease(t.Context())
	wantPanicked(t, err)
	<-time.After(firstBackoff + 100*time.Millisecond) // it began a moment ago
	if _, err := k.Lease(t.Context()); err != nil {
		t.Error(err)
	}
}
