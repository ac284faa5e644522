package accesscontrol_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedIssuerErrorIsLoggedAndNotShownToTheClient: why an issuer cannot be reached is
// logged, once for many requests and without the token, and is no part of the
// answer.
func TestSharedIssuerErrorIsLoggedAndNotShownToTheClient(t *testing.T) {
	t.Parallel()
	address := port.Reserve(t)
	issuer := "https://" + address
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[0].Identify = []identify.Method{identify.OIDC}
		alice := testdaemon.ClientOf(cfg, "alice")
		alice.Match = append(alice.Match, identify.Match{OIDC: &identify.OIDCMatch{Issuer: issuer, Audience: "kuberelay", Value: "alice"}})
	})
	part := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return base64.RawURLEncoding.EncodeToString(text)
	}
	token := part(map[string]any{"alg": "RS256"}) + "." + part(map[string]any{"iss": issuer, "sub": "canary-subject"}) + ".c2ln"
	for range 5 {
		got := r.Do("GET", testdaemon.Pods, "", "Authorization", "Bearer "+token)
		if got.Code != http.StatusUnauthorized || strings.Contains(got.Body, address) || strings.Contains(got.Body, "refused") {
			t.Fatalf("answer %d %s, want 401 without the cause", got.Code, got.Body)
		}
	}
	lines := r.Logs.FilterMessage("cannot authenticate clients").All()
	if len(lines) != 1 {
		t.Fatalf("%d lines for five requests, want one: %v", len(lines), lines)
	}
	fields := lines[0].ContextMap()
	cause, _ := fields["error"].(string)
	if fields["listener"] != "proxy" || !strings.Contains(cause, address) || !strings.Contains(cause, "refused") {
		t.Errorf("logged %v, want the listener and why the issuer is away", fields)
	}
	if strings.Contains(cause, "canary-subject") || strings.Contains(cause, token) {
		t.Errorf("the log has what was presented: %v", fields)
	}
}
