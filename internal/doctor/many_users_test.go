//go:build slow

package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

func TestUsersBeyondTheLastReviewDoNotCountAsDenied(t *testing.T) {
	for _, users := range []int{2, maxReviews} {
		_, f := brokered(t, &reviews{allows: func(a rbac.Attributes) bool { return a.Verb != "impersonate" }})
		var clients strings.Builder
		for i := range users {
			fmt.Fprintf(&clients, "- {name: u%d, match: [{uid: %[1]d}], "+
				"grants: [{cluster: prod, credential: broker, policy: p, impersonate: {user: u%[1]d, groups: [dev]}}]}\n", 4000+i)
		}
		for _, found := range f.examine("clients:\n", "clients:\n"+clients.String()) {
			if found.Verdict == Failed {
				t.Errorf("with %d users: %+v", users, found)
			}
		}
	}
}

func TestTheWorkGrowsLinearlyWithTheCredentials(t *testing.T) {
	allocations := func(users int) float64 {
		_, f := brokered(t, &reviews{})
		token := write(t, f.path("own.token"), canary)
		var credentials, clients strings.Builder
		for i := range users {
			fmt.Fprintf(&credentials, "- {name: u%d, tokenFile: %s}\n", i, token)
			fmt.Fprintf(&clients, "- {name: u%d, match: [{uid: %[1]d}], grants: [{cluster: prod, credential: u%[1]d, policy: p}]}\n", i)
		}
		return testing.AllocsPerRun(1, func() {
			found := f.examine("credentials:\n", "credentials:\n"+credentials.String(), "clients:\n", "clients:\n"+clients.String())
			if len(found) < 2*users {
				t.Errorf("%d users have only these findings: %+v", users, found)
			}
		})
	}
	if few, many := allocations(20), allocations(200); many > 12*few {
		t.Errorf("20 credentials take %.0f allocations, and 200 take %.0f", few, many)
	}
}
