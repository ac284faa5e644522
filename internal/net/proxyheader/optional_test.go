package proxyheader

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

func TestAnIgnoredHeaderChangesNeitherBytesNorAddress(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Ignore(socket)
	const request = "GET / HTTP/1.0\r\n\r\n"
	for _, c := range []struct {
		name, sent, want string
		late, fails      bool
	}{
		{name: "no header", sent: request, want: request},
		{name: "a method with the same first letters", sent: "PROPFIND /", want: "PROPFIND /"},
		{name: "version 1", sent: headers[0].text + request, want: request},
		{name: "version 2", sent: v2 + "\x21\x11\x00\x0c" + addresses + request, want: request},
		{name: "version 2, LOCAL", sent: v2 + "\x20\x00\x00\x00" + request, want: request},
		{name: "only the first header", sent: headers[0].text + headers[0].text, want: headers[0].text},
		{name: "a TCP check"},
		{name: "a TCP check with a header", sent: headers[0].text},
		{name: "nothing in time", late: true},
		{name: "a malformed header", sent: "PROXY nonsense\r\n" + request, fails: true},
	} {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept() // before the client has sent anything
		if err != nil {
			t.Fatal(err)
		}
		if c.late {
			server.SetReadDeadline(time.Unix(1, 0))
		}
		io.WriteString(client, c.sent)
		client.Close()
		got, err := io.ReadAll(server)
		if string(got) != c.want || (err != nil) != c.fails || server.RemoteAddr().String() != client.LocalAddr().String() {
			t.Errorf("%s: %q from %v, %v", c.name, got, server.RemoteAddr(), err)
		}
		server.Close()
	}
	l.Close()
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
