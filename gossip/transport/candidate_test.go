package transport

import (
	"net/netip"
	"testing"
)

func TestAPodGossipsAtItsAddressInAnyNetwork(t *testing.T) {
	addresses := func() ([]Candidate, error) {
		return []Candidate{{IP: netip.MustParseAddr("100.96.0.7"), Interface: "eth0"}, {IP: netip.MustParseAddr("2001:db8::7"), Interface: "eth0"}}, nil
	}
	for pod, want := range map[string]string{"10.96.0.1": "100.96.0.7", "": "invalid IP"} {
		t.Setenv("KUBERNETES_SERVICE_HOST", pod)
		if got, err := defaultAddress(addresses); got.String() != want || (err == nil) != got.IsValid() {
			t.Errorf("with the service at %q: %v, %v, want %s", pod, got, err, want)
		}
	}
}
