package configdiff

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestChangesOfRecordingAreNamed(t *testing.T) {
	with := func(grants ...config.Grant) *config.Configuration {
		return &config.Configuration{Policies: []policy.Config{{Name: "ops"}}, Clients: []config.Client{{Name: "alice", Grants: grants}}}
	}
	asked := &config.OnRequest{MaxFor: time.Hour}
	old := with(config.Grant{Cluster: "prod", Policy: "ops"}, config.Grant{Cluster: "prod", Policy: "ops", OnRequest: asked, Record: true})
	now := with(config.Grant{Cluster: "prod", Policy: "ops", Record: true}, config.Grant{Cluster: "prod", Policy: "ops", OnRequest: asked},
		config.Grant{Cluster: "test", Policy: "ops", Record: true})
	now.Recording.Input, now.Recording.MaxAge = true, time.Hour
	if d := cmp.Diff([]string{
		"client alice changed",
		"recording changed (input, maxAge)",
		"alice: shells are now recorded at cluster prod",
		"alice: shells are no longer recorded at cluster prod when using policy ops on request",
		"alice: may now use cluster test (policy ops); shells are recorded",
	}, Changes(old, now)); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
