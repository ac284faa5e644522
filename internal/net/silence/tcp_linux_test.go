package silence

import (
	"crypto/tls"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTheSettingsReachTheSocket(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	tcp, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	raw, _ := tcp.(*net.TCPConn).SyscallConn()
	// The user timeout in milliseconds, and the seconds until keep-alive probes give up.
	expect := func(after string, wantUserTimeout, wantKeepAlive int) {
		t.Helper()
		raw.Control(func(fd uintptr) {
			get := func(option int) int { value, _ := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option); return value }
			userTimeout, keepAlive := get(unix.TCP_USER_TIMEOUT), get(unix.TCP_KEEPIDLE)+get(unix.TCP_KEEPCNT)*get(unix.TCP_KEEPINTVL)
			if userTimeout != wantUserTimeout || keepAlive != wantKeepAlive {
				t.Errorf("after %s: %d ms and %d s, want %d and %d", after, userTimeout, keepAlive, wantUserTimeout, wantKeepAlive)
			}
		})
	}
	layered := tls.Client(tcp, nil)
	LimitTCP(layered)
	expect("LimitTCP", 45_000, 45)
	AllowBackpressure(layered)
	expect("AllowBackpressure", 0, 45)
	KeepAlive(layered, 0)
	expect("KeepAlive", 0, 150)

	pipe, _ := net.Pipe()
	defer pipe.Close()
	if underlyingTCP(pipe) != nil {
		t.Error("a pipe has a TCP connection")
	}
}
