package cluster

import (
	"testing"

	"github.com/kuberelay/kuberelay/health"
)

func TestServersWithTheSameReasonAreListedTogether(t *testing.T) {
	server := func(id string, state health.State, reason string) (s health.Status) {
		s.ID, s.State, s.Reason = id, state, reason
		return s
	}
	got := reasons([]health.Status{
		server("a", health.Misconfigured, "wrong CA"), server("b", health.Down, "refused"),
		server("c", health.Misconfigured, "wrong CA"), server("d", health.Down, ""),
	})
	if want := "; a, c are MISCONFIGURED (wrong CA); b is DOWN (refused); d is DOWN"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
