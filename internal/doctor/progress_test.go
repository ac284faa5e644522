//go:build slow

package doctor

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestWhetherEtcdReportsItsProgress(t *testing.T) {
	at := func(version string) http.Handler {
		return fakeapi.Text(http.StatusOK, `{"metadata":{"resourceVersion":"`+version+`"}}`)
	}
	for name, tc := range map[string]struct {
		version string
		cache   []http.Handler
		verdict Verdict // "": no finding
		text    string
	}{
		"it does":                    {"v1.33.4", []http.Handler{at("7"), at("90")}, OK, "etcd reports"},
		"it does not":                {"v1.33.4-eks-1", []http.Handler{at("7")}, Warning, "--watch-progress-notify-interval=5s"},
		"the user may not find out":  {"v1.29.4", []http.Handler{fakeapi.Text(http.StatusForbidden, "")}, OK, "--watch-progress-notify-interval=5s"},
		"the API servers ask for it": {"v1.34.0", []http.Handler{at("7")}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := fakeapi.New(t, fakeapi.Options{Version: tc.version})
			s.Handle("GET "+slicesPath, at("90"))
			s.Handle("GET "+cachedPath, tc.cache...)
			found := examine(t, served(s, nil))
			var f Finding
			if i := slices.IndexFunc(found, func(f Finding) bool { return f.Check == "watch-progress" }); i >= 0 {
				f = found[i]
			}
			if f.Verdict != tc.verdict || !strings.Contains(f.Text+f.Do, tc.text) {
				t.Errorf("%+v, want %q with %q", f, tc.verdict, tc.text)
			}
		})
	}
}
