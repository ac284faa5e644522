package cluster

import (
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
)

// The kubeconfig changes to another cluster while a probe of the first one is in progress,
// because its credential was refused.
func TestACredentialGoesToItsOwnClusterOnly(t *testing.T) {
	server, token := "https://192.0.2.1:6443", "of-the-first"
	c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: server, BearerToken: token}, nil })
	first := health.Target{ID: "192.0.2.1:6443", URL: c.member("192.0.2.1:6443").url}
	h := http.Header{}
	if err := c.authorizeProbe(t.Context(), first, h); err != nil || h.Get("Authorization") != "Bearer of-the-first" {
		t.Fatalf("the first cluster's probe: %v, %d headers", err, len(h))
	}
	server, token = "https://192.0.2.2:6443", "of-the-second"
	h = http.Header{}
	if err := c.reauthorizeProbe(t.Context(), first, h); err == nil || len(h) != 0 {
		t.Errorf("error %v, headers %v for the first cluster's server, want none of the second's", err, h)
	}
	c.awaitCall("reconnected")
	second := health.Target{ID: "192.0.2.2:6443", URL: c.member("192.0.2.2:6443").url}
	if err := c.authorizeProbe(t.Context(), second, h); err != nil || h.Get("Authorization") != "Bearer of-the-second" {
		t.Errorf("the second cluster's probe: %v, %d headers", err, len(h))
	}
	if c.probeTLS(first) != nil || c.probeTLS(second) == nil {
		t.Error("the first cluster's server still has a TLS configuration, or the second's has none")
	}
}
