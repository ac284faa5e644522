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
