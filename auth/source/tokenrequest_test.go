package source

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// tokenAnswer is an API server's answer to a TokenRequest.
func tokenAnswer(token string, expiry time.Time) []byte {
	return fmt.Appendf(nil, `{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1","metadata":{"name":"dev","creationTimestamp":null},`+
		`"spec":{"audiences":["api"],"expirationSeconds":3600,"boundObjectRef":null},"status":{"token":%q,"expirationTimestamp":%q}}`,
		token, expiry.UTC().Format(time.RFC3339))
}

func FuzzTokenRequestAnswer(f *testing.F) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	f.Add(tokenAnswer("tok", now.Add(time.Hour)))
	f.Add([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure"}`))
	f.Add([]byte(`{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1","status":null}`))
	f.Fuzz(func(t *testing.T, answer []byte) {
		c, err := DecodeTokenRequest(answer, now)
		if err != nil {
			return
		}
		var parsed struct{ Status struct{ Token string } }
		if err := json.Unmarshal(answer, &parsed); err != nil {
			t.Fatalf("accepted invalid JSON: %v", err)
		}
		header := c.Authorization.Reveal()
		if header != "Bearer "+strings.TrimSpace(parsed.Status.Token) || strings.ContainsAny(header[len("Bearer "):], " \r\n\x00") {
			t.Errorf("header of %d bytes is not the token", len(header))
		}
		if v := c.Validity; v.Until.IsZero() || !v.Expiry.After(now) || v.Until.After(v.Expiry) || v.RenewAt.After(v.Until) {
			t.Errorf("validity = %+v", v)
		}
	})
}
