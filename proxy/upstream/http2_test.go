package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

var errNoFurtherConnection = errors.New("no further connection")

// startHTTP2Server starts a TLS server that also speaks HTTP/1.1, and returns it with its URL and CA.
func startHTTP2Server(t *testing.T, handler http.HandlerFunc) (*httptest.Server, *url.URL, *x509.CertPool) {
	server := httptest.NewTestServer(t, handler)
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	address, _ := url.Parse(server.URL)
	return server, address, roots
}

// withOneWatch returns an upstream whose only connection carries a watch. Its server answers /slow
// after ten seconds.
func withOneWatch(t *testing.T) *Upstream {
	_, address, roots := startHTTP2Server(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/watch":
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case "/slow":
			select {
			case <-r.Context().Done():
			case <-time.After(10 * time.Second):
			}
		}
	})
	var dialed atomic.Bool
	u := New(Options{
		URL: address, TLS: &tls.Config{RootCAs: roots},
		HealthData: func() silence.HealthData { return silence.HealthData{Direct: true} },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dialed.Swap(true) {
				return nil, errNoFurtherConnection
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	t.Cleanup(u.Close)
	watch, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: "GET", Target: "/watch", Host: address.Host})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { watch.Body.Close() })
	return u
}

func TestTheHeaderTimeoutHoldsOverHTTP2(t *testing.T) {
	u := withOneWatch(t)
	_, err := u.Own().Do(t.Context(), &httpclient.Request{Method: "POST", Target: "/slow", Host: "api", Shareable: true, HeaderTimeout: time.Millisecond})
	if failed, ok := errors.AsType[*httpclient.Error](err); !ok || !errors.Is(err, httpclient.ErrHeaderTimeout) || failed.NothingWritten() {
		t.Errorf("got %v, want the timeout of a request that was sent", err)
	}
}

func TestNoRequestUsesAConnectionFromBeforeCloseConnections(t *testing.T) {
	u := withOneWatch(t)
	u.CloseConnections()
	if _, err := u.Own().Do(t.Context(), &httpclient.Request{Method: "POST", Target: "/", Host: "api", Shareable: true}); !errors.Is(err, errNoFurtherConnection) {
		t.Errorf("got %v, want the error of a new connection", err)
	}
}
