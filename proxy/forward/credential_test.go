package forward_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestNoCredentialToPlainHTTP names an http:// server beside the kubeconfig's:
// neither its probes nor its requests carry the token.
func TestNoCredentialToPlainHTTP(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		secure := fakeapi.New(t, fakeapi.Options{})
		plain := fakeapi.New(t, fakeapi.Options{Plain: true})
		r := testdaemon.Start(t, []*fakeapi.Server{secure, plain}, testdaemon.QuickProbes)
		plain.AwaitDone("GET /readyz", 2)
		secure.Down()
		r.AwaitState(0, "DOWN")
		r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 200 {
			t.Errorf("response %+v, want the http server's", got)
		}
		for _, q := range plain.Requests() {
			if q.Header.Get("Authorization") != "" {
				t.Errorf("%s %s carried the token in clear text", q.Method, q.Target)
			}
		}
	})
}

// TestRefusedCredentialIsRefreshedAndReplayed rotates the token: the client
// sees no 401.
func TestRefusedCredentialIsRefreshedAndReplayed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := testdaemon.Servers(t, 2)
		token := newRotatingToken(t, "first")
		r := testdaemon.Start(t, all, token.use)
		r.Handle("POST /api/v1/pods", fakeapi.Text(201, "made"))
		for _, s := range all {
			s.RequireToken("first")
		}
		if got := r.Do("POST", "/api/v1/pods", "{}"); got.Code != 201 {
			t.Fatalf("with the first token: %+v", got)
		}
		token.set("second")
		for _, s := range all {
			s.RequireToken("second")
		}
		for range 5 {
			if got := r.Do("POST", "/api/v1/pods", "{}"); got.Code != 201 {
				t.Errorf("with the second token: %+v", got)
			}
		}
		token.set("third") // of which the servers know nothing
		for _, s := range all {
			s.RequireToken("fourth")
		}
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != http.StatusUnauthorized {
			t.Errorf("with a token that is refused: %+v, want the API server's 401", got)
		}
		if got := r.Do("POST", "/api/v1/pods", "{}", "Authorization", "Bearer fourth"); got.Code != 201 {
			t.Errorf("with the client's own token: %+v, want it to win", got)
		}
	})
}

// rotatingToken is a token file.
type rotatingToken struct {
	t    testing.TB
	path string
}

func newRotatingToken(t testing.TB, first string) *rotatingToken {
	r := &rotatingToken{t: t, path: filepath.Join(t.TempDir(), "token")}
	r.set(first)
	return r
}

func (r *rotatingToken) set(token string) {
	r.t.Helper()
	next := r.path + ".next"
	if err := os.WriteFile(next, []byte(token), 0o600); err != nil {
		r.t.Fatal(err)
	}
	if err := os.Rename(next, r.path); err != nil {
		r.t.Fatal(err)
	}
}

// use makes a configuration present the file's token.
func (r *rotatingToken) use(cfg *config.Configuration) {
	connection := &cfg.Clusters[0].Connection
	load := connection.Load
	connection.Load = func() (*rest.Config, error) {
		c, err := load()
		if err == nil {
			c.BearerToken, c.BearerTokenFile = "", r.path
		}
		return c, err
	}
}

// Each refused request is an event in the server's audit log.
func TestLookupsAreNotRepeatedWithARefusedCredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) {
			cfg.Clusters[0].Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: 20 * time.Millisecond}
		})
		const lookup = "/apis/discovery.k8s.io/*"
		r.Servers[0].Await(lookup, 1)
		for _, path := range []string{"*", "/readyz"} {
			r.Handle(path, fakeapi.Status(http.StatusUnauthorized, "Unauthorized", "Unauthorized", 0))
		}
		r.AwaitState(0, "MISCONFIGURED")
		probes, lookups := r.Received("/readyz"), r.Received(lookup)
		r.Servers[0].Await("/readyz", probes+2)
		if n := r.Received(lookup) - lookups; lookups == 0 || n > 1 {
			t.Errorf("%d lookups before the credential was refused, and %d after", lookups, n)
		}
	})
}

// Without a newer credential, the 401 reaches the client and is counted as unauthorized.
func TestRefusedCredentialIsCounted(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle("GET /api/v1/pods", fakeapi.Text(401, "no"))
		series := fmt.Sprintf(`kuberelay_upstream_requests_total{cluster="test",outcome="unauthorized",upstream=%q}`,
			r.Servers[0].Addr)
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 401 {
			t.Fatalf("response %+v, want the API server's 401", got)
		}
		if n := r.Metric(series); n != 1 {
			t.Errorf("%s is %d, want 1", series, n)
		}
		if got := r.Do("GET", "/api/v1/pods", "", "Authorization", "Bearer of-the-client"); got.Code != 401 {
			t.Fatalf("response %+v, want the API server's 401", got)
		}
		if n := r.Metric(series); n != 1 {
			t.Errorf("%s is %d after a client's own credential was refused, want 1", series, n)
		}
	})
}
