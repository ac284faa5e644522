package doctor

import (
	"maps"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// identities are the users whom credentials authenticate as. They are safe for concurrent use.
type identities struct {
	mu    sync.Mutex
	users map[credentialAt]string // guarded by mu
}

type credentialAt struct{ credential, cluster string }

func (i *identities) set(credential, cluster, user string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.users == nil {
		i.users = make(map[credentialAt]string)
	}
	i.users[credentialAt{credential, cluster}] = user
}

// shared warns of clients that have separate credentials, but are one user to a cluster.
func (i *identities) shared(cfg *config.Configuration, cluster string) []Finding {
	i.mu.Lock()
	defer i.mu.Unlock()
	clients := make(map[string][]string)     // by user
	credentials := make(map[string][]string) // by user
	for n := range cfg.Clients {
		for _, g := range cfg.Clients[n].Grants {
			user := i.users[credentialAt{g.Credential, cluster}]
			if user != "" && g.Cluster == cluster && g.Impersonate.User == "" {
				clients[user] = append(clients[user], cfg.Clients[n].Name)
				credentials[user] = append(credentials[user], g.Credential)
			}
		}
	}
	f := &findings{of: ClusterHeading(cluster)}
	for _, user := range slices.Sorted(maps.Keys(clients)) {
		if names := slices.Compact(clients[user]); len(names) > 1 && len(slices.Compact(credentials[user])) > 1 {
			f.warn("identity", "give each client its own token or certificate, or use impersonation (docs/users.md): "+
				"exec plugins all run as one Unix user, and so share one login",
				"the clients %s have separate credentials, but are the same user, %q", message.List(names), user)
		}
	}
	return f.list
}
