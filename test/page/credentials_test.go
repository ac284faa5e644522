//go:build page

package page

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestOnlyACredentialThatIsNotRenewedIsMarkedAsExpired(t *testing.T) {
	s, past := calm(), time.Now().Add(-210*time.Minute)
	s.Credentials = []admin.CredentialStatus{{Name: "plugin", ExpiresAt: past}, {Name: "file", ExpiresAt: past, FromFile: true}}
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	for _, want := range []string{"plugin 3 h ago ✓ ok renewed when it is needed", "file 3 h ago ✗ expired"} {
		if got := p.text("#credentials"); !strings.Contains(got, want) {
			t.Errorf("the page has %q, want %q", got, want)
		}
	}
}
