package forward_test

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// Watches use HTTP/2. A watch that the server has not processed is retried, and the client sees a
// single response.
func TestHTTP2FaultsOnWatches(t *testing.T) {
	t.Parallel()
	event := fakeapi.Text(200, "{\"type\":\"BOOKMARK\"}\n")
	for name, fault := range map[string]http.Handler{
		"REFUSED_STREAM":                         fakeapi.RefusedStream(),
		"GOAWAY, not processed":                  fakeapi.GoAwayUnprocessed(),
		"GOAWAY and answered":                    fakeapi.GoAwayThenAnswer(event),
		"GOAWAY, then the connection is gone":    fakeapi.GoAwayThenHangup(),
		"the connection is reset before headers": fakeapi.RST(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			bound := r.Bound()
			r.Servers[bound].Handle("GET /api/v1/pods", fault, event)
			r.Servers[1-bound].Handle("GET /api/v1/pods", event)
			got := r.Do("GET", "/api/v1/pods?watch=true", "")
			if got.Err != nil || got.Code != 200 || got.Body != "{\"type\":\"BOOKMARK\"}\n" {
				t.Errorf("watch: %+v, want its one event", got)
			}
			if first := r.Servers[bound].Requests("GET /api/v1/pods"); len(first) == 0 || first[0].Proto != "HTTP/2.0" {
				t.Errorf("the watch did not go over HTTP/2: %+v", first)
			}
			if s := r.State(bound); s.Breaker != "closed" {
				t.Errorf("the breaker moved: %+v", s)
			}
		})
	}
}
