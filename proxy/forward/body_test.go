//go:build slow

package forward_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// respondEarly responds without reading the request's body, as an API server does for a forbidden
// request.
func respondEarly(response string) func(net.Conn) {
	return func(conn net.Conn) {
		in := bufio.NewReader(conn)
		for {
			r, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			if _, err := io.WriteString(conn, response); err != nil {
				return
			}
			if r.ContentLength != 0 { // it closes cleanly, as net/http does
				_ = conn.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
				_, _ = io.Copy(io.Discard, conn)
				return
			}
		}
	}
}

const forbidden = "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\nno"

func handlerAt(t *testing.T, serve func(net.Conn)) http.Handler {
	return proxy.NewHandler(proxy.Options{
		Name: "proxy", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/",
		Cluster: testdaemon.ClusterAt(t, serve),
	})
}

// The API server responds before the request's body has ended. Clients must get that response, and
// reuse their connection where possible.
func TestEarlyResponsesReachTheirClients(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.Serve(t, handlerAt(t, respondEarly(forbidden)))
		var clients sync.WaitGroup
		for _, chunked := range []bool{false, true} {
			for _, size := range []int{20_000, 100_000, 300_000, 900_000} {
				for _, slow := range []bool{false, size < 200_000} {
					clients.Go(func() {
						name := fmt.Sprintf("%d bytes, chunked %t, slow %t", size, chunked, slow)
						c := uploader{t: t, name: name, address: s.Listener.Addr().String(), slow: slow}
						defer c.close()
						for range 15 {
							if c.post(size, chunked); t.Failed() {
								return
							}
						}
					})
				}
			}
		}
		clients.Wait()
	})
}

// uploader is a client that sends all of a request before it reads anything.
type uploader struct {
	t       *testing.T
	name    string
	address string
	slow    bool
	conn    net.Conn
	in      *bufio.Reader
}

func (c *uploader) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *uploader) post(size int, chunked bool) {
	if c.conn == nil {
		conn, err := testnet.Dialer(c.t)(c.t.Context(), "tcp", c.address)
		if err != nil {
			c.t.Error(err)
			return
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		c.conn, c.in = conn, bufio.NewReader(conn)
	}
	framing := fmt.Sprintf("Content-Length: %d", size)
	if chunked {
		framing = "Transfer-Encoding: chunked"
	}
	if err := c.send(framing, size, chunked); err != nil {
		c.t.Errorf("%s: send: %v", c.name, err)
		return
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		c.t.Errorf("%s: no answer: %v", c.name, err)
		return
	}
	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusForbidden || string(body) != "no" {
		c.t.Errorf("%s: answer %d %q, %v", c.name, resp.StatusCode, body, err)
	}
	if resp.Close {
		c.close()
	}
}

func (c *uploader) send(framing string, size int, chunked bool) error {
	_, err := fmt.Fprintf(c.conn, "POST /api/v1/namespaces/x/secrets HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", framing)
	for piece := bytes.Repeat([]byte("a"), 16<<10); size > 0 && err == nil; size -= len(piece) {
		piece = piece[:min(size, len(piece))]
		if chunked {
			_, err = fmt.Fprintf(c.conn, "%x\r\n%s\r\n", len(piece), piece)
		} else {
			_, err = c.conn.Write(piece)
		}
		if c.slow {
			<-time.After(100 * time.Microsecond)
		}
	}
	if chunked && err == nil {
		_, err = io.WriteString(c.conn, "0\r\n\r\n")
	}
	return err
}

// It is unknown where the next request begins after a chunk that cannot be read.
func TestAnUnreadableBodyClosesTheConnection(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.Serve(t, handlerAt(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) }))
		for name, body := range map[string]string{
			"no chunk size":             "5\r\nhelloX0\r\n\r\n",
			"a trailer without a colon": "5\r\nhello\r\n0\r\ntrailer\r\n\r\n",
			"a size that is no number":  "five\r\nhello\r\n0\r\n\r\n",
		} {
			conn := testnet.Dial(t, s.Listener.Addr().String())
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
			const headers = "POST /api/v1/pods HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
			if _, err := io.WriteString(conn,
				headers+body+"GET /api/v1/smuggled HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			all, err := io.ReadAll(conn)
			if n := strings.Count(string(all), "HTTP/1.1 "); err != nil || n != 1 ||
				!strings.HasPrefix(string(all), "HTTP/1.1 400 ") {
				t.Errorf("%s: %d answers, want one with 400; %v: %q", name, n, err, all)
			}
			conn.Close()
		}
	})
}

// The API server aborts its response during the upload. The client's connection must be closed, with
// no write after that.
func TestResponseIsAbortedDuringTheUpload(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.Serve(t, handlerAt(t, func(conn net.Conn) {
			if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")
			}
		}))
		for _, framing := range []string{"Content-Length: 100000", "Transfer-Encoding: chunked"} {
			conn := testnet.Dial(t, s.Listener.Addr().String())
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
			_, _ = fmt.Fprintf(conn, "POST /api HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", framing)
			got, err := io.ReadAll(conn)
			if err != nil || !bytes.HasSuffix(got, []byte("half")) {
				t.Errorf("%s: %q, %v", framing, got, err)
			}
		}
	})
}

// A client may announce a body and never send it.
func TestARefusedRequestDoesNotWaitForItsBody(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.Serve(t, handlerAt(t, respondEarly(forbidden)))
		var all []net.Conn
		for _, framing := range []string{"Content-Length: 5000", "Transfer-Encoding: chunked"} {
			conn := testnet.Dial(t, s.Listener.Addr().String())
			_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
			if _, err := fmt.Fprintf(conn, "TRACE /api HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", framing); err != nil {
				t.Fatal(err)
			}
			all = append(all, conn)
		}
		for i, conn := range all {
			if got, err := io.ReadAll(conn); err != nil || !bytes.HasPrefix(got, []byte("HTTP/1.1 405 ")) {
				t.Errorf("request %d: %q, %v; want 405 and the connection's end", i, got, err)
			}
		}
	})
}
