package upstreams

// Named returns the IDs of the upstreams that a drain of a name or an address is about.
func Named(c *Cluster, upstream string) (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, m := range c.members {
		if m.in([]string{upstream}) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Find returns the cluster of a name; nil if there is none.
func Find(clusters []*Cluster, name string) *Cluster {
	for _, c := range clusters {
		if c.Config().Name == name {
			return c
		}
	}
	return nil
}
