package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// testServer responds to any path with its name.
func testServer(t *testing.T, name string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) }))
	t.Cleanup(s.Close)
	return s
}

func TestTestServersGetBalancingAndFailover(t *testing.T) {
	t.Parallel()
	a, b, c := testServer(t, "a"), testServer(t, "b"), testServer(t, "c")
	p := serveWith(t, "--port=0", "--kubeconfig="+os.DevNull, "--policy=round-robin", "--token=dropped",
		"--servers="+a.URL+","+b.URL+","+c.URL)
	transport, used := &http.Transport{DisableKeepAlives: true}, map[string]bool{}
	read := func() string { return get(t, transport, "http://"+p.address+"/api/v1/pods") }
	testdaemon.Eventually(t, "each server to get a request", func() bool {
		used[read()] = true
		return used["a"] && used["b"] && used["c"]
	})
	a.Close()
	for range 6 {
		if got := read(); got != "b" && got != "c" {
			t.Errorf("after the first server has stopped: %s", got)
		}
	}
	p.signal(syscall.SIGTERM)
	log := p.wait().stderr
	for text, want := range map[string]int{"without verification": 1, "the token is not sent": 1, "localhost:8080": 0, "dropped": 0} {
		if strings.Count(log, text) != want {
			t.Errorf("want %q %d times in:\n%s", text, want, log)
		}
	}
}
