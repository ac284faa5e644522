package forward_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// flushRecorder notes the size of the last write, and whether a flush has followed it.
type flushRecorder struct {
	*httptest.ResponseRecorder
	lastWrite int
}

func (w *flushRecorder) Write(p []byte) (int, error) {
	w.lastWrite = len(p)
	w.Flushed = false
	return w.ResponseRecorder.Write(p)
}

// Without a flush, the HTTP server keeps the end of the chunk, for which some clients wait.
func TestALargeMessageOfAStreamIsFlushed(t *testing.T) {
	const size = 100 << 10
	response := fmt.Sprintf("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", size, strings.Repeat("x", size))
	for path, want := range map[string]bool{
		"/api/v1/namespaces/x/services/s/proxy/feed": true,
		"/gateway/events":                    true,
		"/apis/example.org/v1/things/a/feed": true,
		"/apis/example.org/v1/things":        false,
		"/api/v1/pods":                       false,
		"/api/v1/nodes/a":                    false,
	} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := inMemory(t, 0, testdaemon.Canned(response))
			ctx, cancel := context.WithCancel(t.Context())
			w := &flushRecorder{ResponseRecorder: httptest.NewRecorder()}
			go h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
			synctest.Wait()
			if w.Body.Len() != size || w.lastWrite < 16<<10 {
				t.Errorf("%s: %d bytes, the last %d in one write; want all, and a large write", path, w.Body.Len(), w.lastWrite)
			}
			if w.Flushed != want {
				t.Errorf("%s: flushed: %t, want %t", path, w.Flushed, want)
			}
			cancel()
			synctest.Wait()
		})
	}
}
