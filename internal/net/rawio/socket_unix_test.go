//go:build unix

package rawio

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"regexp"
	"syscall"
	"testing"
	"time"
)

func pair(t *testing.T) (a, b *net.TCPConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err == nil {
		b, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func TestMoreThanTheKernelHoldsArrivesWhole(t *testing.T) {
	a, b := pair(t)
	sent := make([]byte, 8<<20)
	rand.Read(sent)
	go func() {
		defer a.Close()
		if n, err := Of(a).Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes, %v", n, err)
		}
	}()
	if got, err := io.ReadAll(Of(b)); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d bytes, %v", len(got), err)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	ports := regexp.MustCompile(`:\d+`)
	for name, prepare := range map[string]func(c, peer *net.TCPConn){
		"closed":     func(c, _ *net.TCPConn) { c.Close() },
		"a deadline": func(c, _ *net.TCPConn) { c.SetDeadline(time.Unix(1, 0)) },
		"ended":      func(_, peer *net.TCPConn) { peer.CloseWrite() },
		"reset":      func(_, peer *net.TCPConn) { peer.SetLinger(0); peer.Close() },
	} {
		results := func(of func(net.Conn) io.ReadWriter) string {
			c, peer := pair(t)
			prepare(c, peer)
			p := make([]byte, 1)
			return ports.ReplaceAllString(fmt.Sprintln(of(c).Read(nil))+fmt.Sprintln(of(c).Read(p))+fmt.Sprintln(of(c).Write(p)), "")
		}
		if got, want := results(Of), results(func(c net.Conn) io.ReadWriter { return c }); got != want {
			t.Errorf("%s:\n%swant:\n%s", name, got, want)
		}
	}
}

func TestTryReadDoesNotWait(t *testing.T) {
	c, _ := pair(t)
	if n, err := Of(c).(*socket).TryRead(make([]byte, 1)); n != 0 || err != syscall.EAGAIN {
		t.Errorf("read %d bytes, %v", n, err)
	}
	if pipe, _ := net.Pipe(); Of(pipe) != pipe {
		t.Error("a connection without a socket is not left alone")
	}
}

func TestReadableNeitherWaitsNorConsumes(t *testing.T) {
	c, peer := pair(t)
	if pipe, _ := net.Pipe(); Readable(c) || Readable(pipe) {
		t.Error("readable without data")
	}
	peer.Write([]byte("ab"))
	c.Read(make([]byte, 1))
	c.SetDeadline(time.Unix(1, 0))
	for i := range 2 {
		if !Readable(c) {
			t.Errorf("call %d misses the second byte", i+1)
		}
	}
	c.Close()
	if Readable(c) {
		t.Error("readable after Close")
	}
}
