package cluster

import "sync"

// SeriesOwners decides which cluster creates and deletes the upstream counters of a name: the one that has
// started last. Several clusters can have one name, because a reload builds a cluster before it may be
// rejected, and a replaced cluster runs until its requests end. The zero value is ready to use.
type SeriesOwners struct {
	mu     sync.Mutex
	byName map[string]*Cluster // guarded by mu
}

func (s *SeriesOwners) take(c *Cluster) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName == nil {
		s.byName = make(map[string]*Cluster)
	}
	s.byName[c.name] = c
}

// set sets the upstreams that have counters, if c owns them.
func (s *SeriesOwners) set(c *Cluster, ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[c.name] == c {
		c.metrics.SetUpstreams(c.name, ids)
	}
}

// takeSeries creates the cluster's counters. An upstream that the replaced cluster had too keeps its counts.
func (c *Cluster) takeSeries() {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	c.series.take(c)
	c.series.set(c, c.IDs())
}

// DeleteSeries deletes the counters of the cluster's upstreams, unless another cluster has taken them over.
func (c *Cluster) DeleteSeries() {
	s := c.series
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[c.name] == c {
		delete(s.byName, c.name)
		c.metrics.SetUpstreams(c.name, nil)
	}
}
