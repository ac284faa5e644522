package httpclient_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// With TCP_USER_TIMEOUT, Linux closes a connection whose peer is alive but does not read, such as
// an exec whose command has not read its input yet.
func TestOnlyRequestsWithATimeLimitHaveAUserTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		request httpclient.Request
		want    int
	}{
		"a read":             {httpclient.Request{Method: "GET"}, 45_000},
		"an upload":          {httpclient.Request{Method: "POST", Body: strings.NewReader("a"), ContentLength: -1}, 45_000},
		"an upload to a pod": {httpclient.Request{Method: "POST", Body: strings.NewReader("a"), ContentLength: -1, HeaderTimeout: -1}, 0},
		"an upgrade":         {httpclient.Request{Method: "GET", Header: http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dialed, got := make(chan net.Conn, 1), make(chan int, 1)
			s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				r.Body.Read(make([]byte, 1))
				raw, _ := (<-dialed).(*net.TCPConn).SyscallConn()
				value := -1
				raw.Control(func(fd uintptr) { value, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
				got <- value
			}))
			defer s.Close()
			tr := newTransport(t, httpclient.Options{Address: s.Listener.Addr().String(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := httpclient.NewDialer().DialContext(ctx, network, address)
				dialed <- conn
				return conn, err
			}})
			r := &c.request
			r.Target, r.Host = "/", "a"
			var resp *http.Response
			var err error
			if r.Header != nil {
				resp, _, err = tr.Upgrade(t.Context(), r)
			} else {
				resp, err = tr.Do(t.Context(), r)
			}
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if value := <-got; value != c.want {
				t.Errorf("TCP_USER_TIMEOUT is %d ms, want %d", value, c.want)
			}
		})
	}
}
