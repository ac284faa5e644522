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
