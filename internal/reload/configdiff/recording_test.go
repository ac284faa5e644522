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
	next := with(config.Grant{Cluster: "prod", Policy: "ops", Record: true}, config.Grant{Cluster: "prod", Policy: "ops", OnRequest: asked},
		config.Grant{Cluster: "test", Policy: "ops", Record: true})
	next.Recording.Input, next.Recording.MaxAge = true, time.Hour
	if d := cmp.Diff([]string{
		"client alice changed",
		"recording changed (input, maxAge)",
		"alice: exec sessions are now recorded at cluster prod",
		"alice: new exec sessions are no longer recorded at cluster prod when using policy ops on request",
		"alice: may now use cluster test (policy ops); exec sessions are recorded",
	}, append(changedParts(old, next), sentencesAbout(old, next)...)); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestTheEffectOnEarlierRecordingsIsNamed(t *testing.T) {
	type settings struct {
		directory string
		maxAge    time.Duration
		total     int64
	}
	with := func(s settings) (c config.Configuration) {
		c.Recording.Directory, c.Recording.MaxAge, c.Recording.MaxTotalBytes = s.directory, s.maxAge, s.total
		return c
	}
	const stay, removed = "earlier recordings stay in /a, and are no longer listed or removed", "earlier recordings may be removed at once: "
	for change, want := range map[[2]settings][]string{
		{{"/a", 0, 0}, {"/a/", 0, 0}}:                          nil,
		{{"", 0, 0}, {"/a", time.Hour, 5000}}:                  nil,
		{{"/a", time.Hour, 5000}, {"/a", 0, 0}}:                nil,
		{{"/a", time.Hour, 5000}, {"/a", 2 * time.Hour, 6000}}: nil,
		{{"/a", 0, 0}, {"/b", time.Hour, 0}}:                   {stay},
		{{"/a", 0, 0}, {"", 0, 0}}:                             {stay},
		{{"/a", 2 * time.Hour, 0}, {"/a", time.Hour, 0}}:       {removed + "maxAge is lowered to 1h"},
		{{"/a", 0, 0}, {"/a", time.Hour, 5000}}:                {removed + "maxAge is lowered to 1h", removed + "maxTotalBytes is lowered to 5000"},
	} {
		old, next := with(change[0]), with(change[1])
		if d := cmp.Diff(want, sentencesAbout(&old, &next)); d != "" {
			t.Errorf("%v (-want +got):\n%s", change, d)
		}
	}
}
