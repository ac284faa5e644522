//go:build slow

package doctor

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// askWho asks a cluster of the folder's configuration who its broker is, and who a
// credential is whose file is missing.
func askWho(t *testing.T, f *folder) (Who, error) {
	t.Helper()
	lost := write(t, f.path("lost"), canary)
	text := strings.ReplaceAll(folderConfig, "- {name: broker, tokenFile: DIR/token}", "- {name: broker, tokenFile: DIR/token}\n- {name: lost, tokenFile: DIR/lost}")
	c, err := config.Load(write(t, f.path("config.yaml"), strings.ReplaceAll(text, "DIR", f.dir)))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(lost); err != nil {
		t.Fatal(err)
	}
	return Ask(t.Context(), Options{Config: c, Timeout: plenty}, c.Clusters[0], []string{"broker", "lost"})
}

func TestAClusterSaysWhoItsCallersAre(t *testing.T) {
	for version, constrained := range map[string]bool{"35+": false, "36": true, "37+": true} {
		s, f := brokered(t, &reviews{})
		s.Handle("GET /version", fakeapi.Text(http.StatusOK, `{"major":"1","minor":"`+version+`"}`))
		got, err := askWho(t, f)
		if err != nil {
			t.Fatal(err)
		}
		const broker = "system:serviceaccount:kube-system:broker"
		want := Who{Constrained: constrained, Prober: broker, Users: map[string]string{"broker": broker}}
		if d := cmp.Diff(want, got, cmpopts.IgnoreFields(Who{}, "Problems")); d != "" {
			t.Errorf("1.%s (-want +got)\n%s", version, d)
		}
		if err := got.Problems["lost"]; err == nil || !strings.Contains(err.Error(), "lost") || len(got.Problems) != 1 {
			t.Errorf("1.%s: problems %v, want one, of the credential without a file", version, got.Problems)
		}
	}
}

func TestAClusterThatCannotSayWhoItsCallersAre(t *testing.T) {
	for name, test := range map[string]struct {
		trouble func(*fakeapi.Server)
		want    string
	}{
		"it is down":          {(*fakeapi.Server).Down, "connection refused"},
		"it has no version":   {func(s *fakeapi.Server) { s.Handle("GET /version", fakeapi.Text(http.StatusForbidden, "")) }, "does not say its version (403)"},
		"its version is none": {func(s *fakeapi.Server) { s.Handle("GET /version", fakeapi.Text(http.StatusOK, `{"major":"one"}`)) }, "does not say its version (200)"},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := brokered(t, &reviews{})
			test.trouble(s)
			if _, err := askWho(t, f); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got the error %v, want one with %q", err, test.want)
			}
		})
	}
	s, f := brokered(t, &reviews{})
	s.Handle(whoamiPath, fakeapi.Text(http.StatusNotFound, ""))
	if got, err := askWho(t, f); err != nil || got.Problems["broker"] == nil {
		t.Errorf("got %+v and %v, want that the broker's user is not known", got, err)
	}
}
