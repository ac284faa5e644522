package loadgen

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestLoadCountsFailures(t *testing.T) {
	var served atomic.Int64
	enough := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch served.Add(1) {
		case 3:
			http.Error(w, "overloaded", http.StatusServiceUnavailable)
		case 5:
			close(enough)
		}
	}))
	defer server.Close()
	l := StartReads(200, func(int) (*http.Response, error) { return server.Client().Get(server.URL) })
	<-enough
	result := l.Stop()
	if result.Succeeded < 4 || len(result.Failures) != 1 || !strings.Contains(result.Failures[0].Error(), "503 Service Unavailable: overloaded") {
		t.Errorf("%v: %q", result, result.Failures)
	}
}
