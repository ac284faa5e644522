package health

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

func TestLatencyExcludesConnectingAndTheCredential(t *testing.T) {
	const latency = 40 * time.Millisecond
	serve := func(conn net.Conn) {
		defer conn.Close()
		requests := bufio.NewReader(conn)
		for {
			if _, err := http.ReadRequest(requests); err != nil {
				return
			}
			time.Sleep(latency)
			_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		}
	}
	synctest.Test(t, func(t *testing.T) {
		p := NewHTTPProber(HTTPProberOptions{
			Dial: func(context.Context, string, string) (net.Conn, error) {
				time.Sleep(time.Second)
				client, server := net.Pipe()
				go serve(server)
				return client, nil
			},
			Authorize: func(context.Context, Target, http.Header) error {
				time.Sleep(time.Second)
				return nil
			},
		})
		target := Target{ID: "a", URL: &url.URL{Scheme: "http", Host: "a"}}
		defer p.Forget(target.ID)
		for _, reconnected := range []bool{true, false} {
			r := p.Probe(t.Context(), target, "/readyz", false)
			if r.Reconnected != reconnected || r.Latency != latency {
				t.Errorf("got %+v, want the latency %v and Reconnected %v", r, latency, reconnected)
			}
		}
	})
}
