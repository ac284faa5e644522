package configdiff

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestAReloadSaysThatAGrantIsRefused(t *testing.T) {
	with := func(refused bool) *config.Configuration {
		return &config.Configuration{
			Policies: []policy.Config{{Name: "view"}},
			Clients:  []config.Client{{Name: "ann", Grants: []config.Grant{{Cluster: "prod", Policy: "view", Refused: refused}}}},
		}
	}
	for refused, want := range map[bool]string{true: "ann: is now refused at cluster prod", false: "ann: is no longer refused at cluster prod"} {
		if got := strings.Join(sentencesAbout(with(!refused), with(refused)), "\n"); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
