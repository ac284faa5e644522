package expiry

import (
	"encoding/base64"
	"testing"
	"time"
)

func TestJWTExpiry(t *testing.T) {
	exp := time.Unix(2000000000, 0)
	for token, want := range map[string]time.Time{
		"e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":2000000000}`)) + ".sig": exp,
		"opaque":               {},
		"a.b":                  {},
		"a.b.c.d":              {},
		"a.!!.c":               {},
		"a.e30.c":              {},
		"a.eyJleHAiOiJ4In0.":   {},
		"a.eyJleHAiOjFlMzB9.c": {},
		"a.eyJleHAiOi01fQ.c":   {},
	} {
		if got := OfToken(token); !got.Equal(want) {
			t.Errorf("%s: %v, want %v", token, got, want)
		}
	}
}
