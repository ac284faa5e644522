//go:build unix

package rawio

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func TestPeekLeavesTheByteAndReportsWhyThereIsNone(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(client, "ab")
	client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if next, err := Peek(server); next != 'a' || err != nil {
		t.Errorf("Peek() = %q, %v", next, err)
	}
	if all, err := io.ReadAll(server); string(all) != "ab" || err != nil {
		t.Errorf("then %q is read: %v", all, err)
	}
	if _, err := Peek(server); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
	server.SetReadDeadline(time.Unix(1, 0))
	if _, err := Peek(server); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	if _, err := Peek(struct{ net.Conn }{server}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without a socket: %v", err)
	}
}
