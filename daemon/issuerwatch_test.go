//go:build slow

package daemon_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestAnIssuerIsWatchedBeforeAnyTokenComes: the status, the metrics, the events and the log say
// that it fails, and that it works again.
func TestAnIssuerIsWatchedBeforeAnyTokenComes(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.Start(t)
	var mended atomic.Bool
	issuer.Document = func(document map[string]any) {
		if !mended.Load() {
			document["issuer"] = issuer.URL + "/"
		}
	}
	r := serveWith(t, issuer, recipes(t)["Identity providers"])
	await := func(event, up string, keys int) admin.IssuerStatus {
		t.Helper()
		testdaemon.AwaitStatus(t, r.Daemon, event, func(s admin.Status) bool {
			return slices.ContainsFunc(s.Events, func(e admin.Event) bool { return e.Kind == admin.EventIssuer && strings.Contains(e.Text, event) })
		})
		s := r.Daemon.Status().Issuers[0]
		if got := r.Metrics()[`kuberelay_issuer_up{issuer="`+issuer.URL+`"}`]; got != up || s.Keys != keys || s.URL != issuer.URL {
			t.Errorf("up is %q, and the status %+v; want %s, and %d keys", got, s, up, keys)
		}
		return s
	}
	if s := await("cannot fetch", "0", 0); !strings.Contains(s.Error, "to the last slash") {
		t.Errorf("the error is %q", s.Error)
	}
	if got := r.Metrics()[`kuberelay_issuer_keys_expiry_timestamp_seconds{issuer="`+issuer.URL+`"}`]; got != "0" {
		t.Errorf("keys that never were expire at %q", got)
	}
	mended.Store(true)
	token := issuer.IDToken(map[string]any{"groups": "engineering", "email_verified": true})
	if got := r.Do("GET", testdaemon.Pods+"/p", "", "Authorization", "Bearer "+token); got.Code != 200 {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	await("responds again", "1", 1)
	if n := r.Logs.FilterMessage("cannot fetch the keys of an issuer").Len(); n != 1 {
		t.Errorf("the log says it %d times", n)
	}
}
