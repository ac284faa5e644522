//go:build page

package page

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestThePageSaysWhatAnIssuersStateMeansForTokens(t *testing.T) {
	s, now := calm(), time.Now()
	s.Issuers = []admin.IssuerStatus{
		{URL: "https://a.test", Keys: 2, FetchedAt: now, ExpiresAt: now.Add(24 * time.Hour)},
		{URL: "https://b.test", Keys: 1, FetchedAt: now.Add(-210 * time.Minute), ExpiresAt: now.Add(1230 * time.Minute), Error: "<b>503</b>"},
		{URL: "https://c.test", Error: "404"},
	}
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	for part, all := range map[string][]string{
		"#issuers":  {"https://a.test 2", "✓ ok", "https://b.test 1 3 h ago ! failing <b>503</b>", "https://c.test 0 never ✗ tokens refused"},
		"#warnings": {"issuer https://b.test: its tokens will be refused in 20h", "issuer https://c.test: its tokens are refused"},
	} {
		for _, want := range all {
			if got := p.text(part); !strings.Contains(got, want) {
				t.Errorf("%s has %q, want %q", part, got, want)
			}
		}
	}
}
