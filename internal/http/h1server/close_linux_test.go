package h1server_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/http/h1server"
)

// observedConn is the server's end of a connection, with hooks for a test.
type observedConn struct {
	*net.TCPConn
	beforeRead, afterClose func()
}

func (c *observedConn) Read(p []byte) (int, error) {
	c.beforeRead()
	return c.TCPConn.Read(p)
}

func (c *observedConn) Close() error {
	defer c.afterClose()
	return c.TCPConn.Close()
}

// awaitUnread returns when the socket has a byte to read.
func (c *observedConn) awaitUnread() error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Read(func(fd uintptr) bool {
		n, _ := unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		return n > 0
	})
}

// connectNarrow returns both ends of a connection on which 64 KiB stay mostly in the server's send buffer.
func connectNarrow(t *testing.T) (client net.Conn, server *observedConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 8<<10) })
	}}
	client, err = dialer.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	_ = accepted.SetWriteBuffer(200 << 10)
	return client, &observedConn{TCPConn: accepted}
}

// A kuberelay proxy begins a TLS record as a keepalive while it waits for a response. If the server closes
// the socket without reading that, the kernel drops the unsent part of the response.
func TestAnUnreadByteDoesNotCutTheLastResponse(t *testing.T) {
	body := strings.Repeat("x", 64<<10)
	for name, request := range map[string]string{
		"the response closes the connection":   "GET / HTTP/1.1|Host: x|Connection: close||",
		"a shutdown finds the connection idle": simple,
	} {
		t.Run(name, func(t *testing.T) {
			client, server := connectNarrow(t)
			var responded atomic.Bool
			paused, proceed := make(chan struct{}), make(chan struct{})
			pause := sync.OnceFunc(func() { close(paused) })
			server.afterClose = pause
			server.beforeRead = func() {
				if responded.Load() {
					pause()
					<-proceed
				}
			}
			handler := func(w http.ResponseWriter, _ *http.Request) {
				_, _ = client.Write([]byte{0x17})
				if err := server.awaitUnread(); err != nil {
					t.Errorf("the keepalive does not arrive: %v", err)
				}
				w.Header().Set("Content-Length", strconv.Itoa(len(body)))
				_, _ = io.WriteString(w, body)
				responded.Store(true)
			}
			serverTLS, clientTLS := certificates()
			f := &front{
				Server:  &h1server.Server{Handler: http.HandlerFunc(handler), HeadTimeout: time.Minute, IdleTimeout: time.Hour},
				t:       t,
				connect: func() net.Conn { return tls.Client(client, clientTLS) },
			}
			accepted := false
			f.serve(func() {}, func() (net.Conn, error) {
				if accepted {
					return nil, net.ErrClosed
				}
				accepted = true
				return tls.Server(server, serverTLS), nil
			})

			c := f.dial(request)
			wait(t, paused, "the server to close the connection, or to read it again")
			over, cancel := context.WithCancel(t.Context())
			cancel()
			_ = f.Shutdown(over) // it looks at each connection once
			close(proceed)
			c.expect(http.StatusOK, body)
		})
	}
}
