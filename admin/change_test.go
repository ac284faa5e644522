package admin

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAReloadReportsTheLastChange(t *testing.T) {
	want := Change{At: noon, Changed: []string{"policy p changed"}}
	client := NewClient(newControlled(t, func(o *ControlOptions) { o.Operations.LastChange = func() Change { return want } }).socket)
	defer client.Close()
	if done, err := client.Reload(t.Context(), false); err != nil || !cmp.Equal(done.Last, want) {
		t.Errorf("%+v, %v, want %+v", done.Last, err, want)
	}
}

func TestAReloadSaysWhetherItAddsAClient(t *testing.T) {
	for name, c := range map[string]struct {
		last Change
		want bool
	}{
		"the field decides":       {Change{Changed: []string{"client bob added"}, AddsClient: new(false)}, false},
		"the line was left out":   {Change{Changed: []string{"and 2 more of kind client"}, AddsClient: new(true)}, true},
		"v0.15.0 adds a client":   {Change{Changed: []string{"client bob added"}}, true},
		"v0.15.0 adds a listener": {Change{Changed: []string{"client ann removed", "listener client added"}}, false},
	} {
		if got := (Reloaded{Last: c.last}).AddsClient(); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
