//go:build slow

package daemon_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestEachEventWithAReasonHasATextWithoutIt(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	r.approved("1h")
	r.Revoke("bob")
	hasReason := func(text string) bool { return strings.Contains(text, "ticket") || strings.Contains(text, "stolen") }
	var events []admin.Event
	testdaemon.AwaitStatus(t, r.Daemon, "the request, its approval and the revocation", func(s admin.Status) bool {
		events = slices.DeleteFunc(s.Events, func(e admin.Event) bool { return !hasReason(e.Text) })
		return len(events) == 3
	})
	for _, e := range events {
		if e.WithoutReason == "" || hasReason(e.WithoutReason) {
			t.Errorf("everybody reads the reason of %+v", e)
		}
	}
}
