package listen

import (
	"net"
	"testing"
)

func TestWhichTargetsReachABoundAddress(t *testing.T) {
	loopback, all := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443}, &net.TCPAddr{IP: net.IPv6unspecified, Port: 443}
	for _, c := range []struct {
		target string
		bound  net.Addr
		want   bool
	}{
		{"127.0.0.1:443", loopback, true},
		{"localhost:https", loopback, true},
		{"127.0.0.2:443", all, true},
		{"127.0.0.2:443", loopback, false},
		{"127.0.0.1:6443", all, false},
		{"192.0.2.1:443", all, false},
		{"0.0.0.0:443", all, true},
		{"0.0.0.0:443", loopback, true},
		{"", all, false},
		{"127.0.0.1:443", &net.UnixAddr{Name: "@socket"}, false},
	} {
		if got := Reaches(t.Context(), c.target, c.bound); got != c.want {
			t.Errorf("%q reaches %v: %t", c.target, c.bound, got)
		}
	}
}
