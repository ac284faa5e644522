//go:build slow

package forward_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The client sends something after kuberelay has passed on the last byte, and before it has read it.
func TestASlowClientGetsTheEndOfATunnel(t *testing.T) {
	t.Parallel()
	const path, size = "/api/v1/namespaces/x/pods/p/portforward", 400_000
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	released := make(chan struct{})
	r.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		defer close(released)
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n"+strings.Repeat("x", size))
		conn.(interface{ CloseWrite() error }).CloseWrite()
		io.Copy(io.Discard, conn) // until kuberelay has ended the tunnel
	}))
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n", path)
	<-released
	io.WriteString(conn, "ping")
	output := bufio.NewReader(conn)
	if resp, err := http.ReadResponse(output, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%v, %v", resp, err)
	}
	if n, err := io.Copy(io.Discard, output); n != size || err != nil {
		t.Errorf("got %d of %d bytes, then %v", n, size, err)
	}
}
