package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

func TestDisableHTTP2AppliesAsInClientGo(t *testing.T) {
	s := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Seen", r.Proto) }))
	s.EnableHTTP2, s.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	s.StartTLS()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	for value, want := range map[string]string{"": "HTTP/2.0", "true": "HTTP/1.1"} {
		t.Run(want, func(t *testing.T) {
			t.Setenv("DISABLE_HTTP2", value)
			u := New(Options{
				URL: &url.URL{Scheme: "https", Host: s.Listener.Addr().String()}, TLS: &tls.Config{RootCAs: roots},
				Dial: new(net.Dialer).DialContext, HealthData: noAlternative,
			})
			defer u.Close()
			resp, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: "/", Host: "u"})
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if got := resp.Header.Get("Seen"); got != want {
				t.Errorf("the server sees %s", got)
			}
		})
	}
}
