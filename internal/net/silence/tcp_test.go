package silence

import (
	"crypto/tls"
	"net"
	"testing"
)

func TestSourceUnchanged(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !SourceUnchanged(tls.Client(conn, nil)) {
		t.Error("a new connection has another source address")
	}
	conn.LocalAddr().(*net.TCPAddr).IP = net.IPv4(192, 0, 2, 1) // as if it were from the previous network
	if SourceUnchanged(conn) {
		t.Error("a connection from another address passes")
	}
	if pipe, _ := net.Pipe(); SourceUnchanged(pipe) {
		t.Error("a connection without addresses passes")
	}
}
