package httpclient

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

// A write that is sent on a closed connection cannot be retried.
func TestAHangupIsSeenThroughAnEgressProxy(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	near, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	check := func(want bool) {
		for scheme, tunnel := range map[string]net.Conn{
			"socks5": near, "http": newSocket(near), "https": tls.Client(newSocket(near), nil),
		} {
			if got := newHTTP2Socket(tunnel).HungUp(); got != want {
				t.Errorf("%s: hung up: %t, want %t", scheme, got, want)
			}
		}
	}
	check(false)
	far.Close()
	io.Copy(io.Discard, near) // until the FIN has arrived
	check(true)
}
