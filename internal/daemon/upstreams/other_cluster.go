package upstreams

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// startIdentityTimeout bounds the check of the servers' identities at start.
const startIdentityTimeout = 2 * time.Second

// identityProber lets a server pass its probes only if it belongs to the same
// cluster as the kubeconfig's own: their kube-system namespaces must have the same
// UID. If the UID cannot be read (the credential may not be allowed to), the server
// passes.
type identityProber struct {
	*health.HTTPProber
	cluster *Cluster
	asked   atomic.Bool // clients of this host compare the UID with that of other hosts

	mu       sync.Mutex
	want     string          // UID; "" unknown
	verified map[string]bool // by target ID, since its last failed probe
}

func newIdentityProber(c *Cluster) *identityProber {
	return &identityProber{HTTPProber: c.prober, cluster: c, verified: make(map[string]bool)}
}

// Probe implements health.Prober.
func (p *identityProber) Probe(ctx context.Context, t health.Target, path string, fresh bool) health.Result {
	began := time.Now()
	r := p.cluster.hosts.probed(p, t, path, began, p.HTTPProber.Probe(ctx, t, path, fresh))
	if r.Kind != health.Pass || r.Host != nil { // a host's report has the UID
		p.mu.Lock()
		delete(p.verified, t.ID)
		p.mu.Unlock()
		return r
	}
	p.mu.Lock()
	known := p.verified[t.ID]
	p.mu.Unlock()
	if known && !fresh || p.cluster.alone() && !p.asked.Load() { // a new connection may lead elsewhere
		return r
	}
	uid, err := p.ClusterIdentity(ctx, t)
	if ctx.Err() != nil {
		return r // the next probe asks again; etcd may be slow
	}
	if err = p.compareUID(t, uid, err); err != nil {
		p.mu.Lock()
		delete(p.verified, t.ID)
		p.mu.Unlock()
		return health.Result{Kind: health.WrongCluster, Err: err}
	}
	return r
}

// compareUID compares a server's identity with the cluster's: that of the kubeconfig's
// own server, or, until that was reached, of the first server that answered.
func (p *identityProber) compareUID(t health.Target, uid string, err error) error {
	m := p.cluster.member(t.ID)
	own := m != nil && m.source == admin.SourceKubeconfig && !m.unlisted
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err != nil:
	case own && p.want != uid:
		p.want = uid
		clear(p.verified) // the other servers have to be verified again
	case p.want == "":
		p.want = uid
	case p.want != uid:
		return fmt.Errorf("belongs to another cluster: the UID of its kube-system namespace is %s, not %s", uid, p.want)
	}
	p.verified[t.ID] = true
	return nil
}

// uid returns the cluster's UID; "" if it is unknown.
func (p *identityProber) uid() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.want
}

// Forget implements health.Prober.
func (p *identityProber) Forget(id string) {
	p.cluster.hosts.forget(id)
	p.mu.Lock()
	delete(p.verified, id)
	p.mu.Unlock()
	p.HTTPProber.Forget(id)
}

// alone reports whether there is only one server, and so nothing to compare.
func (c *Cluster) alone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.members) < 2
}

var comparing = guard.At("cluster identity")

// CheckIdentity returns an error if configured servers turn out to belong to
// different clusters. Those that do not answer in time are checked by their probes.
func (c *Cluster) CheckIdentity(ctx context.Context) error {
	if len(c.config.Load().Servers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startIdentityTimeout)
	defer cancel()
	type answer struct {
		target health.Target
		uid    string
	}
	c.mu.Lock()
	targets := make([]health.Target, 0, len(c.members))
	for id, m := range c.members {
		targets = append(targets, health.Target{ID: id, URL: m.url, Address: m.address})
	}
	c.mu.Unlock()
	answers := make(chan answer, len(targets))
	for _, t := range targets {
		var uid string // "" is unknown
		comparing.Go(func() { uid, _ = c.prober.ClusterIdentity(ctx, t) }, func() { answers <- answer{t, uid} })
	}
	var known []answer
	for range targets {
		if a := <-answers; a.uid != "" {
			known = append(known, a)
		}
	}
	for _, a := range known {
		if first := known[0]; a.uid != first.uid {
			return fmt.Errorf("cluster %q: servers %s and %s belong to different clusters (the UIDs of their kube-system namespaces are %s and %s); configure API servers of one cluster only",
				c.name, first.target.URL.Host, a.target.URL.Host, first.uid, a.uid)
		}
	}
	return nil
}
