package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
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
				_, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: "/api/v1/pods?watch=1", Host: "u:6443"})
				if took := time.Since(begun); err == nil || took > httpclient.DefaultDialTimeout+httpclient.DefaultHandshakeTimeout {
					t.Fatalf("%v after %v", err, took)
				}
				if failed, ok := errors.AsType[*httpclient.Error](err); !ok || !failed.NothingWritten() {
					t.Errorf("%v does not say that nothing was sent", err)
				}
			})
		})
	}
}

func TestWatchesUseHTTP1WhereTheServerHasNoHTTP2(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	var dials atomic.Int32
	u := New(Options{
		URL: &url.URL{Scheme: "https", Host: s.Listener.Addr().String()}, TLS: &tls.Config{RootCAs: roots},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		HealthData: noAlternative,
	})
	defer u.Close()
	for range 3 {
		resp, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: "/", Host: "u", Close: true})
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	if n := dials.Load(); n != 4 {
		t.Errorf("%d connections, want one for each watch and one with the offer of HTTP/2", n)
	}
}

func TestAnInvalidWatchIsNotTheServersFault(t *testing.T) {
	u := New(Options{URL: &url.URL{Scheme: "https", Host: "u"}, TLS: &tls.Config{}})
	defer u.Close()
	_, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: "/a b", Host: "u"})
	if failed, ok := errors.AsType[*httpclient.Error](err); !ok || failed.Phase != httpclient.PhaseRequest {
		t.Errorf("error %v, want one about the request", err)
	}
}
