package upstream

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// noAlternative is the health data of a cluster's only server.
func noAlternative() silence.HealthData { return silence.HealthData{} }

// TestHandshakesMayTakeLongerWhereNothingIsBetter measures how long requests and
// watches wait for a handshake that never ends.
func TestHandshakesMayTakeLongerWhereNothingIsBetter(t *testing.T) {
	silent := func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			_, _ = io.Copy(io.Discard, server)
			server.Close()
		}()
		return client, nil
	}
	for name, send := range map[string]func(*Upstream, context.Context) error{
		"request": func(u *Upstream, ctx context.Context) error {
			resp, err := u.Own().Do(ctx, &httpclient.Request{Method: http.MethodGet, Target: "/api", Host: "u:6443"})
			if err == nil {
				resp.Body.Close()
			}
			return err
		},
		"watch": func(u *Upstream, ctx context.Context) error {
			resp, err := u.Own().Watch(ctx, &httpclient.Request{Method: http.MethodGet, Target: "/api/v1/pods?watch=1", Host: "u:6443"})
			if err == nil {
				resp.Body.Close()
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var alternative atomic.Bool
				u := New(Options{
					ID: "u", URL: &url.URL{Scheme: "https", Host: "u:6443"}, TLS: &tls.Config{ServerName: "u"}, Dial: silent,
					HealthData: func() silence.HealthData { return silence.HealthData{Alternative: alternative.Load()} },
				})
				defer u.Close()
				for _, patient := range []bool{false, true, false} {
					alternative.Store(!patient)
					want := httpclient.DefaultHandshakeTimeout
					if patient {
						want = 10 * time.Second
					}
					begun := time.Now()
					if err := send(u, t.Context()); err == nil || time.Since(begun) != want {
						t.Errorf("patient %t: %v after %v, want an error after %v", patient, err, time.Since(begun), want)
					}
				}
			})
		})
	}
}
