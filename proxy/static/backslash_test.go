package static_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/static"
)

// On Windows, a backslash separates names too. make suite NAME=windows runs this test there.
func TestABackslashRevealsNoHiddenFile(t *testing.T) {
	dir, err := os.MkdirTemp("", "www") // t.TempDir fails to clean up under Wine
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for _, name := range []string{"shown", ".env"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h, err := static.New(dir, "/static/")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"/static/shown": http.StatusOK, "/static/%5C.env": http.StatusNotFound} {
		if got := serve(h, "GET", path).StatusCode; got != want {
			t.Errorf("%s: got %d, want %d", path, got, want)
		}
	}
}
