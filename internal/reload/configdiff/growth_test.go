package configdiff

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestTheNamespacesOfAPolicyAreListedOnceForAllClients(t *testing.T) {
	allocated := func(n int) uint64 {
		c := &config.Configuration{Policies: []policy.Config{{Name: "p"}}}
		for i := range n {
			name := fmt.Sprint("team-", i)
			grant := config.Grant{Cluster: "prod", Policy: "p", ListNamespaces: config.ListNamespacesAllowed}
			c.Clients = append(c.Clients, config.Client{Name: name, Grants: []config.Grant{grant}})
			c.Policies[0].Rules = append(c.Policies[0].Rules, policy.Rule{Namespaces: []string{name}})
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		sentencesAbout(c, c)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(20), allocated(200); large > 20*small {
		t.Errorf("20 clients and namespaces allocate %d bytes, and 200 allocate %d", small, large)
	}
}
