package h1server_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
)

func TestCloseNotifyEndsARequestThatWaits(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		earlier, request string
		flushed          bool
	}{
		"before the headers":         {request: "GET /wait HTTP/1.1|Host: x||"},
		"after a body":               {request: "PUT /wait HTTP/1.1|Host: x|Content-Length: 1||a"},
		"during a detached response": {request: "GET /stream HTTP/1.1|Host: x||", flushed: true},
		"after a short request":      {earlier: simple, request: "GET /stream HTTP/1.1|Host: x||", flushed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ended := make(chan bool, 1)
			c := newFront(t, secure, func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/stream":
					untilLeft(ended)(w, r)
				case "/wait":
					_, _ = io.Copy(io.Discard, r.Body)
					<-r.Context().Done()
					ended <- true
				default:
					hello(w, r)
				}
			}).dial(tc.earlier)
			if tc.earlier != "" {
				c.expect(200, "hello")
			}
			c.send(tc.request)
			if tc.flushed {
				c.head(200)
			}
			_ = c.Conn.(*tls.Conn).CloseWrite() // the socket stays open
			wait(t, ended, "the end of the request")
		})
	}
}

func TestCloseNotifyEndsARequestWithoutThePoller(t *testing.T) {
	server, client := certificates()
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan bool, 1)
		f := frontInMemory(t, untilLeft(ended), func(c net.Conn) net.Conn { return tls.Server(c, server) })
		connect := f.connect
		unverified := client.Clone()
		unverified.InsecureSkipVerify = true // the bubble's clock is before the certificate's time
		f.connect = func() net.Conn { return tls.Client(connect(), unverified) }
		c := f.dial(simple)
		c.head(200)
		_ = c.Conn.(*tls.Conn).CloseWrite()
		wait(t, ended, "the end of the request")
		c.rest()
	})
}
