package httpclient_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// Passthrough listeners and the relay forward a half-close, and reset their client if they cannot.
func TestATunnelThroughAProxyCanBeHalfClosed(t *testing.T) {
	respondAtEOF := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.Copy(io.Discard, buffered)
		_, _ = io.WriteString(c, "bye")
	})
	plain := httptest.NewServer(respondAtEOF)
	t.Cleanup(plain.Close)
	secure := newServer(t, respondAtEOF)

	for name, proxyURL := range map[string]string{"http": plain.URL, "https": secure.URL} {
		t.Run(name, func(t *testing.T) {
			u, err := url.Parse(proxyURL)
			if err != nil {
				t.Fatal(err)
			}
			dial, err := httpclient.ProxyDial(u, nil, secure.trust())
			if err != nil {
				t.Fatal(err)
			}
			c, err := dial(t.Context(), "tcp", "api.test:6443")
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			half, ok := c.(interface{ CloseWrite() error })
			if !ok {
				t.Fatalf("a %T cannot be half-closed", c)
			}
			if err := half.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(c); err != nil || string(got) != "bye" {
				t.Errorf("after the half-close: %q, %v", got, err)
			}
		})
	}
}
