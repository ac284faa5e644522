package peercred_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// A request that was sent before the reset is still served, and must not count as another machine's.
func TestAResetConnectionIsStillLoopback(t *testing.T) {
	l := listener(t, "tcp", "127.0.0.1:0")
	c, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	server := accept(t, l)
	if err := reset(c); err != nil {
		t.Fatal(err)
	}
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("Read() = %v, want a reset", err)
	}
	if got := peercred.Of(wrapper{server}); got.Known || !got.Loopback {
		t.Errorf("got %+v, want an unknown user on this machine", got)
	}
}
