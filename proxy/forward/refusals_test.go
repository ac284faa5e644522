package forward

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
)

func TestWhichLeasesAreExpectedToBeRefused(t *testing.T) {
	var r refusals
	with, first, second, third := new(auth.Credential), new(auth.Lease), new(auth.Lease), new(auth.Lease)
	for _, step := range []struct {
		name   string
		lease  *auth.Lease
		age    time.Duration
		status int
		want   [2]bool // for the first lease, and for a new one
	}{
		{"a 401", first, 0, 401, [2]bool{true, false}},
		{"a success that was sent before it", first, time.Hour, 200, [2]bool{true, false}},
		{"a server error", first, 0, 503, [2]bool{true, false}},
		{"a 401 after a renewal", second, 0, 401, [2]bool{true, true}},
		{"a 403", second, 0, 403, [2]bool{false, false}},
	} {
		r.note(with, step.lease, time.Now().Add(-step.age), step.status)
		if got := [2]bool{r.expected(with, first), r.expected(with, third)}; got != step.want || r.expected(new(auth.Credential), first) {
			t.Errorf("after %s: %v, want %v", step.name, got, step.want)
		}
	}
}
