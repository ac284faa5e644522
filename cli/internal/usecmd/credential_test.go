package usecmd

import (
	"regexp"
	"testing"
)

const given = `{"token":"kuberelay-m1.x.y","expirationTimestamp":"2026-01-02T12:10:00Z","client":"alice"}`

// Whatever the socket answers becomes a token that is fit for a header, or an
// error without it.
func FuzzParseCredential(f *testing.F) {
	for _, seed := range []string{given, "{}", `{"token":"a b","expirationTimestamp":"2026-01-02T12:10:00Z"}`, `{"token":"é"}`, "null"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := parseCredential("s", body)
		if err != nil {
			return
		}
		if !regexp.MustCompile(`^[!-~]+$`).MatchString(c.token) || c.expires.IsZero() {
			t.Errorf("%q: %q until %v", body, c.token, c.expires)
		}
	})
}
