package frontend

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
)

// The request line and all headers together are bounded.
func TestALongHeadIsRefused(t *testing.T) {
	c := listener("127.0.0.1:0", config.Shared)
	c.MaxHeaderBytes = 64 << 10
	f := start(t, c)
	for size, want := range map[int]int{60 << 10: http.StatusOK, 80 << 10: http.StatusRequestHeaderFieldsTooLarge} {
		conn, err := net.Dial("tcp", f.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		go func() { // which the listener may stop reading
			_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: test\r\nX-Long: "+strings.Repeat("x", size)+"\r\n\r\n")
		}()
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != want {
			t.Errorf("%d bytes: %s, want %d", size, response.Status, want)
		}
		conn.Close()
	}
	f.awaitNoConnection()
}

// awaitNoConnection returns when the server has closed the last one.
func (f *front) awaitNoConnection() {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for open := 1; open > 0; open, _ = f.Connections() {
		<-tick.C
	}
}

// pipes is a listener whose connections are in memory, so that time is virtual.
type pipes struct {
	accepted chan net.Conn
	closed   context.Context
	close    context.CancelFunc
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}
func (p *pipes) Close() error   { p.close(); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// A request's head has to be complete in time, however busily its client sends.
func TestAHeadThatNeverEndsIsClosed(t *testing.T) {
	for name, send := range map[string]string{"nothing": "", "a byte a second": "GET / HTTP/1.1\r\nHost: a-very-long-name"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := listener("127.0.0.1:0", config.Shared)
				l := New(c, Options{Log: zap.NewNop(), Failed: func(err error) { t.Error(err) }})
				if err := l.Update(&Service{Config: c, Handler: http.NotFoundHandler()}); err != nil {
					t.Fatal(err)
				}
				sockets := &pipes{accepted: make(chan net.Conn)}
				sockets.closed, sockets.close = context.WithCancel(t.Context())
				l.sockets = []net.Listener{sockets}
				var work sync.WaitGroup
				ctx, cancel := context.WithCancel(t.Context())
				l.Serve(ctx, &work)
				client, server := net.Pipe()
				sockets.accepted <- server
				begun := time.Now()
				work.Go(func() {
					for i := range send {
						if _, err := io.WriteString(client, send[i:i+1]); err != nil {
							return
						}
						time.Sleep(time.Second)
					}
				})
				if _, err := io.Copy(io.Discard, client); err != nil && !errors.Is(err, io.ErrClosedPipe) {
					t.Error(err)
				}
				if took := time.Since(begun); took < readHeaderTimeout || took > readHeaderTimeout+time.Second {
					t.Errorf("closed after %v, want %v", took, readHeaderTimeout)
				}
				cancel()
				l.Close()
				l.CloseConnections()
				work.Wait()
			})
		})
	}
}
