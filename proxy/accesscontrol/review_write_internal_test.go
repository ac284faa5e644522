package accesscontrol

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/kube/writecheck"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// awaitedGroups notes a wait for a refresh.
type awaitedGroups struct {
	*apigroups.Table
	awaited bool
}

func (g *awaitedGroups) AwaitOwner(context.Context, string, string) { g.awaited = true }

func TestADryRunDoesNotWaitForAFailingListOfAPIServices(t *testing.T) {
	failure := errors.New("connection refused")
	for name, c := range map[string]struct {
		refresh           error
		mustBeKnown, want bool
	}{
		"the list has failed":                  {failure, false, false},
		"the write would otherwise be refused": {failure, true, true},
		"idle mode has skipped the refresh":    {apigroups.ErrIdle, false, true},
	} {
		groups := &awaitedGroups{Table: apigroups.New()}
		_ = groups.Refresh(t.Context(), func(context.Context, string, string) ([]byte, int, error) { return nil, 0, c.refresh })
		s := shared{&Request{}}
		s.HTTP = &http.Request{}
		s.Cluster = &forward.Cluster{Groups: groups}
		if owner := s.awaitOwner("example.org", "v1", c.mustBeKnown); owner != writecheck.UnknownOwner || groups.awaited != c.want {
			t.Errorf("%s: owner %d, waited: %t", name, owner, groups.awaited)
		}
	}
}
