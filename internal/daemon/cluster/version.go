package cluster

import (
	"context"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// versionProber reads a server's version during the probe that makes the server usable, so the
// version is known before the first request. It reads the version again whenever another process
// may be answering.
type versionProber struct {
	health.Prober
	cluster *Cluster
}

// Probe implements health.Prober.
func (p versionProber) Probe(ctx context.Context, t health.Target, path string, fresh bool) health.Result {
	r := p.Prober.Probe(ctx, t, path, fresh)
	c := p.cluster
	if !p.due(t.ID, r) {
		return r
	}
	if r.Host != nil {
		p.set(t.ID, health.Version{}) // a host keeps its requests on one version of its API servers by itself
	} else if v, err := c.prober.Version(ctx, t); err != nil {
		c.log.Debug("cannot read the version of an API server; the next probe asks again", zap.String("upstream", t.ID), zap.Error(err))
	} else {
		p.set(t.ID, v)
	}
	return r
}

// due records the result of a probe, and reports whether to read the version now.
func (p versionProber) due(id string, r health.Result) bool {
	c := p.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.members[id]
	if m == nil {
		return false
	}
	m.versionRead = m.versionRead && r.Kind == health.Pass && !r.Reconnected
	return r.Kind == health.Pass && !m.versionRead
}

// set applies a server's version to the balancer, and reports a change.
func (p versionProber) set(id string, v health.Version) {
	c := p.cluster
	c.mu.Lock()
	m := c.members[id]
	if m == nil {
		c.mu.Unlock()
		return
	}
	was := m.version
	m.version, m.versionRead = v, true
	c.pool.SetVersion(id, apiVersion(v))
	c.metrics.Upstream(c.name, id).Version(v.Release, apiVersion(v).String())
	if m.original && !m.probed {
		// Before this process started, clients may already have seen the newest of the servers.
		c.pool.RaiseVersion(apiVersion(v))
	}
	c.mu.Unlock()
	if v != was && v.Release != "" && was.Release != "" {
		c.log.Info("API server has another version", zap.String("upstream", id), zap.String("version", describe(v)), zap.String("was", describe(was)))
		c.hooks.Event(admin.Event{Kind: admin.EventState, Cluster: c.name, Upstream: id, Text: "runs " + describe(v) + ", was " + describe(was)})
	}
}

func apiVersion(v health.Version) balancer.Version {
	return balancer.Version{Major: v.Major, Minor: v.Minor}
}

func describe(v health.Version) string {
	return admin.UpstreamStatus{Version: v.Release, APIVersion: apiVersion(v).String()}.Runs()
}
