package daemon_test

import (
	"net"
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestIgnoredHooksGetOneWarning(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*rest.Config)
		want int
	}{
		"none":          {func(*rest.Config) {}, 0},
		"WrapTransport": {func(c *rest.Config) { c.Wrap(func(rt http.RoundTripper) http.RoundTripper { return rt }) }, 1},
		"Transport":     {func(c *rest.Config) { c.Transport = http.DefaultTransport }, 1},
		"Dial":          {func(c *rest.Config) { c.Dial = new(net.Dialer).DialContext }, 1},
	} {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.EditRest(c.edit))
		if got := r.Logs.FilterMessageSnippet("rest.Config are ignored").Len(); got != c.want {
			t.Errorf("%s: %d warnings, want %d", name, got, c.want)
		}
	}
}
