package testenv

import (
	"net"
	"runtime"
	"testing"
)

// NeedAddress skips the test unless it can listen on an IP address. Of 127.0.0.0/8, macOS has only
// 127.0.0.1, and many containers lack ::1.
func NeedAddress(t testing.TB, ip string) {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		t.Skipf("needs the local address %s: %v", ip, err)
	}
	l.Close()
}

// NeedLinux skips the test on other systems, and names the feature that they lack.
func NeedLinux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux for " + feature)
	}
}
