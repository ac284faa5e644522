package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The server responds to probes whatever their credential, as a gateway may.
func TestARequestsRefusalIsReportedUntilTheCredentialChanges(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		file := filepath.Join(t.TempDir(), "token")
		write := func(token string) {
			if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("refused")
		c := run(t, all, withUser(func(k *rest.Config) {
			k.BearerToken = ""
			k.BearerTokenFile = file
		}))
		c.awaitState(all[0].Addr, "READY")
		if c.CredentialState().Refused {
			t.Fatal("the credential counts as refused before any request")
		}
		all[0].RequireToken("new")
		if code, err := c.route.Authenticate(t.Context(), c.kubeconfig); code != http.StatusUnauthorized {
			t.Fatalf("the request got %d, %v", code, err)
		}
		c.await("the token is blamed", func() bool { return c.CredentialState().Refused })
		write("new")
		c.await("the new token is not blamed", func() bool { return !c.CredentialState().Refused })
	})
}

func TestAnOldFailureOfAUsersPluginIsStale(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		plugin := &clientcmdapi.ExecConfig{
			APIVersion: "client.authentication.k8s.io/v1", Command: filepath.Join(t.TempDir(), "missing"),
			InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		}
		c := run(t, servers(t, 1), func(o *Options) { o.Personal = true }, withUser(func(k *rest.Config) {
			k.BearerToken = ""
			k.ExecProvider = plugin
		}))
		c.await("the plugin fails", func() bool { return c.CredentialState().Err != nil && !c.CredentialState().Stale })
		c.fetchFailed.Store(new(time.Now().Add(-failureShownFor)))
		if state := c.CredentialState(); !state.Stale {
			t.Errorf("two minutes later: %+v", state)
		}
	})
}

func TestARefusalEndsWhenTheHealthChecksRecover(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all, frequentProbes, func(o *Options) { o.Personal = true }, withUser(func(k *rest.Config) { k.BearerToken = "ann" }))
		c.awaitState(all[0].Addr, "READY")
		all[0].Handle("/readyz", fakeapi.Text(http.StatusUnauthorized, ""))
		all[0].RequireToken("another")
		if code, err := c.route.Authenticate(t.Context(), c.kubeconfig); code != http.StatusUnauthorized {
			t.Fatalf("the request got %d, %v", code, err)
		}
		c.awaitState(all[0].Addr, "MISCONFIGURED")
		all[0].RequireToken()
		all[0].Handle("/readyz", fakeapi.Text(http.StatusOK, "ok"))
		c.awaitState(all[0].Addr, "READY")
		if c.CredentialState().Refused {
			t.Error("the credential still counts as refused")
		}
	})
}
