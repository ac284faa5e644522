//go:build slow

package forward_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// BenchmarkForward is what a request costs from the handler to the API server
// and back. The server allocates nothing.
func BenchmarkForward(b *testing.B) {
	const pod = "/api/v1/namespaces/x/pods/p"
	for name, c := range map[string]struct {
		path     string
		header   http.Header
		response string
	}{
		"answered": {pod, http.Header{}, "200 OK"},
		"failed":   {pod, http.Header{}, "500 Internal Server Error"},
		"upgrade refused": {
			pod + "/exec", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}, "403 Forbidden",
		},
	} {
		b.Run(name, func(b *testing.B) {
			h := proxy.NewHandler(proxy.Options{
				Name: "proxy", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/",
				Cluster: testdaemon.ClusterAt(b,
					testdaemon.Canned("HTTP/1.1 "+c.response+"\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}")),
			})
			r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, c.path, nil)
			r.Body, r.Header = http.NoBody, c.header
			w := &testdaemon.Discard{Fields: http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				clear(w.Fields)
				h.ServeHTTP(w, r)
			}
		})
	}
}
