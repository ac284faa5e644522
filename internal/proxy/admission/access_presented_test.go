package admission

import (
	"slices"
	"testing"
)

func TestAPersonsPresentedCredentialsSurviveAReload(t *testing.T) {
	var counts Counts
	names := []string{"oidc:https://login.example.org#7f3a"}
	before := newTeam(&counts)
	before.People.Of("ann").Seen.presented.Store(&names)
	for when, team := range map[string]*Client{"before": before, "after": newTeam(&counts)} {
		a := &Access{Clients: map[string]*Client{"dev": team}}
		if got := a.Presented("dev/ann"); !slices.Equal(got, names) {
			t.Errorf("%s the reload, ann has presented %q, want %q", when, got, names)
		}
		if got := a.Presented("dev/ben"); got != nil {
			t.Errorf("%s the reload, ben has presented %q, want nothing", when, got)
		}
	}
}
