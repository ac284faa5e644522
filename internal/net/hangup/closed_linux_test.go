package hangup

import (
	"io"
	"net"
	"testing"
)

func TestAHangupIsSeenWithoutARead(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	peer, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := peer.Write([]byte("x")); err != nil || Happened(c) {
		t.Fatalf("unread bytes count as a hangup, or: %v", err)
	}
	peer.Close()
	if _, err := io.ReadAll(c); err != nil || !Happened(c) {
		t.Errorf("the peer's close is not seen, or: %v", err)
	}
	pipe, other := net.Pipe()
	if other.Close(); Happened(pipe) {
		t.Error("something is known of a connection that is no socket")
	}
}
