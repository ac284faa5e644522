package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/h1"
)

// The dial or the handshake is not answered, or broken off. A watch finds out as soon
// as other requests do, and can then go to another server.
func TestWatchConnectionsAreDialedWithinTheLimits(t *testing.T) {
	for name, dial := range map[string]func(ctx context.Context, network, address string) (net.Conn, error){
		"black hole": func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		"handshake": func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() {
				_, _ = io.Copy(io.Discard, server)
				server.Close()
			}()
			return client, nil
		},
		"handshake broken off": func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() {
				_, _ = server.Read(make([]byte, 1))
				server.Close()
			}()
			return client, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := New(Options{ID: "u", URL: &url.URL{Scheme: "https", Host: "u:6443"}, TLS: &tls.Config{ServerName: "u"}, Dial: dial})
				defer u.Close()
				begun := time.Now()
				_, err := u.Own().Watch(t.Context(), &h1.Request{Method: http.MethodGet, Target: "/api/v1/pods?watch=1", Host: "u:6443"})
				if took := time.Since(begun); err == nil || took > h1.DefaultDialTimeout+h1.DefaultHandshakeTimeout {
					t.Fatalf("%v after %v", err, took)
				}
				if failed, ok := errors.AsType[*h1.Error](err); !ok || !failed.NothingWritten() {
					t.Errorf("%v does not say that nothing was sent", err)
				}
			})
		})
	}
}
