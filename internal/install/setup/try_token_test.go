//go:build slow

package setup

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestABundlesTokenIsTried(t *testing.T) {
	h := newHost(t)
	r, err := h.run(t)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(r.Config)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		token          string
		code, warnings int
	}{{"good", 200, 0}, {"good", 403, 0}, {"good", 503, 1}, {"revoked", 200, 0}} {
		h.api.Handle("GET /api", fakeapi.Token("good", fakeapi.Text(c.code, `{"kind":"Status"}`)))
		warnings, err := tryBundled(t.Context(), cfg, []filechange.Replacement{{Path: r.Token, Content: []byte(c.token + "\n")}})
		if len(warnings) != c.warnings || (err == nil) != (c.token == "good") {
			t.Errorf("%+v: got %q, %v", c, warnings, err)
		}
	}
}
