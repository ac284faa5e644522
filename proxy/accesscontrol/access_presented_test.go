package accesscontrol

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

// Revoking a credential ends the approved access requests of those who have presented it.
func TestCredentialsAreRememberedOnlyForAClientThatCanRequestAGrant(t *testing.T) {
	for _, canRequest := range []bool{false, true} {
		a := devAccess(t, &Grant{Cluster: clusterNamed("prod"), Policy: policyFor(t, "pods/exec")})
		if canRequest {
			a.Clients["dev"].OnRequest = map[string][]*Grant{"staging": {{}}}
		}
		_, r := admitDev(t, a)
		token := r.Caller.Identity.CredentialNames()[0]
		if got := a.Presented("dev"); slices.Contains(got, token) != canRequest {
			t.Errorf("can request a grant: %t: %q are remembered of a request with %q", canRequest, got, token)
		}
	}
}
