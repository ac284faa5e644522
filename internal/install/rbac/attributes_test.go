package rbac

import (
	"testing"

	"github.com/kuberelay/kuberelay/auth"
)

func TestAnExtraWithoutADomainNeedsTheVerbImpersonate(t *testing.T) {
	for key, want := range map[string]string{"team": legacy, "example.org/team": userInfo} {
		if got := modeOf(auth.Impersonation{User: "ann", Extra: map[string][]string{key: {"red"}}}); got != want {
			t.Errorf("%s: got the mode %q, want %q", key, got, want)
		}
	}
}
