package apigroups

import "testing"

// A gateway's 503 can have the same text as the aggregator's.
func TestABuiltInGroupIsNotLearnedAsAggregated(t *testing.T) {
	for group, want := range map[string]bool{"apps": false, "example.org": true} {
		table := New()
		table.Learn(group, "v1")
		if got := table.Aggregated(group, "v1"); got != want {
			t.Errorf("%s is aggregated: %t, want %t", group, got, want)
		}
	}
}
