package daemon_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestImpersonationIsTriedAgainWhenAKubeconfigNamesAnotherServer(t *testing.T) {
	t.Parallel()
	const check = "POST " + fakeapi.ImpersonationCheck
	gateway := fakeapi.New(t, fakeapi.Options{})
	gateway.Handle(check, fakeapi.Text(201, `{"status":{"userInfo":{"username":"machine"}}}`))
	var moved atomic.Bool
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		path := r.File("kubeconfig", "# direct")
		connection := &cfg.Clusters[0].Connection
		direct := connection.Load
		connection.Files = func() []string { return []string{path} }
		connection.Load = func() (*rest.Config, error) {
			if !moved.Load() {
				return direct()
			}
			tls := rest.TLSClientConfig{CAData: gateway.CAPEM}
			return &rest.Config{Host: gateway.URL, BearerToken: testdaemon.Token, TLSClientConfig: tls}, nil
		}
	})
	refused := func() bool {
		got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken))
		return got.Code == 503 && strings.Contains(got.Body, "ignores impersonation")
	}
	testdaemon.Eventually(t, "the trial at the start", func() bool { return len(r.Servers[0].Requests(check)) >= 2 })
	if refused() {
		t.Fatal("impersonation is refused at the first server")
	}

	moved.Store(true)
	r.File("kubeconfig", "# through the gateway")
	testdaemon.Eventually(t, "a probe of the gateway", func() bool { return len(gateway.Requests("GET /readyz")) > 0 })
	testdaemon.Eventually(t, "a refusal at the gateway", refused)
}
