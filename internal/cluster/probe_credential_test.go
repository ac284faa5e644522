package cluster

import (
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The kubeconfig changes to another cluster while a probe of the first one is in progress,
// because its credential was refused.
func TestACredentialGoesToItsOwnClusterOnly(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		server, token := "https://192.0.2.1:6443", "of-the-first"
		c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: server, BearerToken: token}, nil })
		first := health.Target{ID: "192.0.2.1:6443", URL: c.member("192.0.2.1:6443").url}
		ctx := withProbeRequests(t.Context(), c.member(first.ID))
		h := http.Header{}
		if err := c.authorizeProbe(ctx, first, h); err != nil || h.Get("Authorization") != "Bearer of-the-first" {
			t.Fatalf("the first cluster's probe: %v, %d headers", err, len(h))
		}
		server, token = "https://192.0.2.2:6443", "of-the-second"
		h = http.Header{}
		if err := c.reauthorizeProbe(ctx, first, h); err == nil || len(h) != 0 {
			t.Errorf("error %v, headers %v for the first cluster's server, want none of the second's", err, h)
		}
		c.awaitCall("reconnected")
		second := health.Target{ID: "192.0.2.2:6443", URL: c.member("192.0.2.2:6443").url}
		if err := c.authorizeProbe(ctx, second, h); err != nil || h.Get("Authorization") != "Bearer of-the-second" {
			t.Errorf("the second cluster's probe: %v, %d headers", err, len(h))
		}
		if c.probeTLS(first) != nil || c.probeTLS(second) == nil {
			t.Error("the first cluster's server still has a TLS configuration, or the second's has none")
		}
	})
}

func TestALate401DoesNotCountAgainstANewerCredential(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		token := "old"
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://192.0.2.1:6443", BearerToken: token}, nil
		})
		m := c.member("192.0.2.1:6443")
		ctx := withProbeRequests(t.Context(), m)
		h := http.Header{}
		if err := c.authorizeProbe(ctx, m.target(), h); err != nil {
			t.Fatal(err)
		}
		old, _ := c.kubeconfig.Lease(t.Context())
		token = "new"
		if _, err := c.kubeconfig.Refused(t.Context(), old); err != nil { // as for a client's request
			t.Fatal(err)
		}
		if err := c.reauthorizeProbe(ctx, m.target(), h); err != nil || h.Get("Authorization") != "Bearer new" {
			t.Errorf("the probe is not repeated with the new token: %v", err)
		}
	})
}
