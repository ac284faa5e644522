package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusSaysWhatAnIssuersStateMeansForTokens(t *testing.T) {
	now := time.Now()
	got := statusTable(admin.Status{Issuers: []admin.IssuerStatus{
		{URL: "https://a.test", Keys: 2, FetchedAt: now.Add(-20 * time.Second), ExpiresAt: now.Add(24 * time.Hour)},
		{URL: "https://b.test", Keys: 1, FetchedAt: now.Add(-4 * time.Hour), ExpiresAt: now.Add(20 * time.Hour), Error: "discovery: 503"},
		{URL: "https://c.test", Error: "discovery: 404"},
		{URL: "https://d.test"},
	}}, now, false)
	const want = `
ISSUER           TOKENS                  KEYS   FETCHED   ERROR
https://a.test   accepted                2      20s ago   -
https://b.test   accepted for 20h more   1      4h ago    discovery: 503
https://c.test   REFUSED                 0      never     discovery: 404
https://d.test   waiting for keys        0      never     -
`
	if !strings.Contains(got, want) {
		t.Errorf("status:\n%s\nwant:%s", got, want)
	}
}
