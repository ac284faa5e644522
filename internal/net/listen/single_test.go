package listen_test

import (
	"errors"
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

func TestSingleYieldsItsConnectionOnce(t *testing.T) {
	conn, _ := net.Pipe()
	l := listen.Single(conn)
	defer l.Close()
	if got, err := l.Accept(); got != conn || err != nil || l.Addr() != conn.LocalAddr() {
		t.Errorf("the first Accept at %v: %v, %v", l.Addr(), got, err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the second Accept: %v", err)
	}
}
