//go:build slow

package forward_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// net/http writes 100 Continue when the client's body is read for the first time, and
// the API server sends hints at the same moment.
func TestEarlyHintsAndContinueAreWrittenInTurn(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.Serve(t, handlerAt(t, func(conn net.Conn) {
			in := bufio.NewReader(conn)
			for {
				r, err := http.ReadRequest(in)
				if err != nil {
					return
				}
				_, _ = io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n")
				_, _ = io.Copy(io.Discard, r.Body)
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
			}
		}))
		conn := testnet.Dial(t, s.Listener.Addr().String())
		in := bufio.NewReader(conn)
		for range 20 {
			_, _ = io.WriteString(conn,
				"POST /api HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n")
			for code := 0; code != http.StatusOK; {
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Fatal(err)
				}
				if code = resp.StatusCode; code > http.StatusEarlyHints && code != http.StatusOK {
					t.Fatalf("response %s", resp.Status)
				}
				_, _ = io.Copy(io.Discard, resp.Body)
			}
		}
	})
}
