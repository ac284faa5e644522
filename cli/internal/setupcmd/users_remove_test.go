package setupcmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

func TestRoleBindingsStayWhileAnotherClientNeedsThem(t *testing.T) {
	remaining := config.Grant{Cluster: "prod"}
	remaining.Impersonate.User = "viewer"
	var r setup.RemovedUser
	r.Configuration = &config.Configuration{Clients: []config.Client{{Name: "frank", Grants: []config.Grant{remaining}}}}
	for user, unbinds := range map[string]bool{"viewer": false, "erin": true} {
		var removed setup.User
		removed.Cluster, removed.Impersonate.User = "prod", user
		if steps := strings.Join(cleanUpGrant(r, removed), "\n"); strings.Contains(steps, "role bindings") != unbinds {
			t.Errorf("the removed client was %s:\n%s", user, steps)
		}
	}
}
