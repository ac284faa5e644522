package endpoints_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

func TestFamilies(t *testing.T) {
	ips := []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("::ffff:192.0.2.2"), netip.MustParseAddr("192.0.2.1")}
	for ip := netip.MustParseAddr("2001:db8::1"); len(ips) < 100; ip = ip.Next() {
		ips = append(ips, ip)
	}
	v4, v6 := endpoints.Families(ips, "443")
	if !slices.Equal(v4, []string{"192.0.2.1:443", "192.0.2.2:443"}) || len(v6) != 32 || !slices.Contains(v6, "[2001:db8::1]:443") {
		t.Errorf("got %q and %q", v4, v6)
	}
}
