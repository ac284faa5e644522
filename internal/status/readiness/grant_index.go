package readiness

import "github.com/kuberelay/kuberelay/config"

// GrantIndex has a configuration's grants by the name of their cluster, in the configuration's order.
type GrantIndex map[string][]clientGrant

type clientGrant struct {
	client *config.Client
	grant  *config.Grant
}

// IndexGrants returns the index of a configuration, which must not change afterwards.
func IndexGrants(c *config.Configuration) GrantIndex {
	index := make(GrantIndex)
	for i := range c.Clients {
		client := &c.Clients[i]
		for j := range client.Grants {
			grant := &client.Grants[j]
			index[grant.Cluster] = append(index[grant.Cluster], clientGrant{client, grant})
		}
	}
	return index
}
