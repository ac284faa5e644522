package cluster

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// test/sim tests the timing of idle mode.

func withIdleMode(o *Options) {
	o.Rest, o.InUse, o.Personal = new(idle.Gate), func() bool { return false }, true
}

func TestIdleModeKeepsAConnectionUntilTheCredentialIsRefused(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all, withIdleMode, rareProbes)
		c.awaitState(all[0].Addr, "READY")
		c.usage.setIdle(true)
		if again, err := c.usage.keepAliveOnce(t.Context()); !again || err != nil ||
			!c.member(all[0].Addr).upstream.Connected() {
			t.Errorf("again %t, %v; want a connection for requests", again, err)
		}
		all[0].Handle("GET /readyz", fakeapi.Text(http.StatusUnauthorized, ""))
		c.usage.keepAlive(t.Context()) // it would go on for hours
		if c.Arrive(t.Context()); c.usage.gate.Resting() {
			t.Error("a request has not ended idle mode")
		}
	})
}

func TestAProbeThatLacksACredentialInIdleModeChangesNoState(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://127.0.0.1:1", ExecProvider: &api.ExecConfig{
				APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: api.NeverExecInteractiveMode,
				Command: "no-such-plugin",
			}}, nil
		}, withIdleMode)
		lacks := errors.New("no credential")
		for name, test := range map[string]struct {
			result health.Result
			want   bool
		}{
			"an old token is refused":       {health.Result{Kind: health.Credential, Code: 401}, true},
			"anonymous probes are refused":  {health.Result{Kind: health.Pass, Code: 401, CredentialErr: lacks}, true},
			"the UID cannot be read":        {health.Result{Kind: health.Unverified, Code: 200, CredentialErr: lacks}, true},
			"the server is ready":           {health.Result{Kind: health.Pass, Code: 200, CredentialErr: lacks}, false},
			"the server is not ready":       {health.Result{Kind: health.NotReady, Code: 500, CredentialErr: lacks}, false},
			"the server refuses to connect": {health.Result{Kind: health.Refused, CredentialErr: lacks}, false},
		} {
			for _, on := range []bool{false, true} {
				if c.usage.setIdle(on); (probeFacts{pluginPaused: c.usage.pausesPlugin(), state: c.group.State("127.0.0.1:1")}).causedByIdle(test.result) != (on && test.want) {
					t.Errorf("%s, idle %t: want %t", name, on, on && test.want)
				}
			}
		}
		if c.Arrive(context.Background()); !c.usage.gate.Resting() {
			t.Error("a request without a credential has ended idle mode")
		}
	})
}

func TestAnIdleProxyFindsNewServersUntilThatIsForbidden(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all[:1], withIdleMode, rareProbes, discovers)
		c.await("the first lookup", func() bool { return c.readStatus().Failover != "" })
		c.usage.setIdle(true)
		all[0].SetEndpoints(all[0].Addr, all[1].Addr)
		if again, err := c.usage.keepAliveOnce(t.Context()); !again || err != nil || c.member(all[1].Addr) == nil {
			t.Fatalf("again %t, %v, upstreams %v; want a request over HTTP/2 that finds the new server", again, err, c.IDs())
		}
		all[0].Handle(endpointSlices, fakeapi.Text(http.StatusForbidden, ""))
		before := len(all[0].Requests(endpointSlices))
		for range 4 {
			if again, err := c.usage.keepAliveOnce(t.Context()); !again || err != nil {
				t.Fatal(again, err)
			}
		}
		if n := len(all[0].Requests(endpointSlices)) - before; n != 2 {
			t.Errorf("%d lookups got 403, want 2, since one may be a starting server's", n)
		}
	})
}
