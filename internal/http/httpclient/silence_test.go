package httpclient_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// silentAfter returns the options for a server that fails its probes, and sends the given pieces
// of a response 30 s apart.
func silentAfter(pieces ...string) httpclient.Options {
	since := time.Now()
	return httpclient.Options{
		Address:    "api:443",
		HealthData: func() silence.HealthData { return silence.HealthData{SilentSince: since} },
		Dial: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() {
				defer server.Close()
				http.ReadRequest(bufio.NewReader(server))
				for _, piece := range pieces {
					time.Sleep(30 * time.Second)
					io.WriteString(server, piece)
				}
				io.Copy(io.Discard, server)
			}()
			return client, nil
		},
	}
}

func TestARequestEnds45SecondsAfterTheLastSignOfLife(t *testing.T) {
	const head = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"
	for want, pieces := range map[time.Duration][]string{
		45 * time.Second:  nil,
		75 * time.Second:  {head},
		135 * time.Second: {head, "a", "b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			resp, err := newTransport(t, silentAfter(pieces...)).Do(t.Context(), &httpclient.Request{Method: "GET", Target: "/", Host: "a"})
			if err == nil {
				_, err = io.ReadAll(resp.Body)
			}
			if took := time.Since(began); took != want || !asError(t, err).Timeout() || !strings.Contains(err.Error(), "no sign of life for 45s") {
				t.Errorf("after %q: %v after %v, want a timeout after %v", pieces, err, took, want)
			}
		})
	}
}

func TestAClientWithAnotherHostDoesNotWaitForAHandshake(t *testing.T) {
	for failFast, want := range map[bool]time.Duration{false: 45 * time.Second, true: 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			o, began := silentAfter(), time.Now()
			o.TLS = new(tls.Config)
			_, err := newTransport(t, o).Do(t.Context(), &httpclient.Request{Method: "POST", Target: "/", Host: "a", FailFast: failFast})
			if took := time.Since(began); took != want || !asError(t, err).NothingWritten() {
				t.Errorf("impatient %t: %v after %v, want a failed handshake after %v", failFast, err, took, want)
			}
		})
	}
}
