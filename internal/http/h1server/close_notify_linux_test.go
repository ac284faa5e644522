package h1server_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1server"
)

// reportingConn is the server's end of a connection. It reports each read that has timed out.
type reportingConn struct {
	*net.TCPConn
	timedOut chan struct{}
}

func (c *reportingConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		select {
		case c.timedOut <- struct{}{}:
		default:
		}
	}
	return n, err
}

// splittingConn is the client's end of a connection. If between is set, a write calls it after its first byte.
type splittingConn struct {
	net.Conn
	between func()
}

func (c *splittingConn) Write(p []byte) (int, error) {
	between := c.between
	if between == nil {
		return c.Conn.Write(p)
	}
	c.between = nil
	_, _ = c.Conn.Write(p[:1]) // the next write fails too
	between()
	n, err := c.Conn.Write(p[1:])
	return n + 1, err
}

// waitingRequest returns a client whose request has waited so long that only the poller watches it. The client's
// next TLS record arrives in two parts, and the server reads the first part before the second is sent.
func waitingRequest(t *testing.T, handler http.HandlerFunc) *caller {
	socket, accepted := connectNarrow(t)
	client := &splittingConn{Conn: socket}
	server := &reportingConn{accepted.TCPConn, make(chan struct{}, 1)}
	serverTLS, clientTLS := certificates()
	f := &front{
		Server:  &h1server.Server{Handler: handler, HeadTimeout: time.Minute, IdleTimeout: time.Hour},
		t:       t,
		connect: func() net.Conn { return tls.Client(client, clientTLS) },
	}
	conns := make(chan net.Conn, 1)
	conns <- tls.Server(server, serverTLS)
	f.serve(func() { close(conns) }, func() (net.Conn, error) {
		if c, ok := <-conns; ok {
			return c, nil
		}
		return nil, net.ErrClosed
	})
	c := f.dial(simple)
	wait(t, server.timedOut, "the first read ahead")
	client.between = func() { wait(t, server.timedOut, "the read of a part of a record") }
	return c
}

func TestALateCloseNotifyEndsARequest(t *testing.T) {
	t.Parallel()
	ended := make(chan bool, 1)
	c := waitingRequest(t, untilLeft(ended))
	_ = c.Conn.(*tls.Conn).CloseWrite()
	wait(t, ended, "the end of the request")
}

func TestTheNextRequestDoesNotEndOneThatWaits(t *testing.T) {
	t.Parallel()
	proceed := make(chan struct{})
	c := waitingRequest(t, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-proceed:
			_, _ = io.WriteString(w, r.Method)
		case <-r.Context().Done():
		}
	})
	c.send("PUT / HTTP/1.1|Host: x||")
	close(proceed)
	c.expect(200, "GET")
	c.expect(200, "PUT")
}
