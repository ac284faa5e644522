package cluster

import (
	"cmp"
	"context"
	"net/http"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// versionTries is how many probes in a row try to read the version. After that, only every tenth does.
const versionTries = 3

// readVersion reads a server's version during the probe that makes the server usable, so that the version
// is known before the first request. It reads the version again whenever the server may have restarted.
func (p *prober) readVersion(ctx context.Context, sender *health.HTTPProber, t health.Target, m *member, r health.Result) {
	c := p.cluster
	passed := r.Kind == health.Pass
	c.members.mu.Lock()
	// A server that refused the probe, as while it starts, has probably refused the version too.
	newlyAllowed := r.Code == http.StatusOK && m.versionCode != http.StatusOK
	m.versionRead = m.versionRead && passed && !r.Reconnected && !newlyAllowed
	if !passed {
		m.versionFails = 0
	}
	due := passed && !m.versionRead && r.Code != http.StatusTooManyRequests
	if due {
		m.versionFails++
		due = m.versionFails <= versionTries || m.versionFails%10 == 0
	}
	c.members.mu.Unlock()
	if !due {
		return
	}
	var version health.Version // stays zero for a host, which handles the version skew of its API servers itself
	if r.Host == nil {
		var err error
		if version, err = sender.Version(ctx, t); err != nil {
			c.log.Debug("cannot read the version of an API server; a later probe asks again",
				zap.String("upstream", t.ID), zap.Error(err))
			return
		}
	}
	c.members.mu.Lock()
	was := m.version
	m.version = version
	m.versionRead = true
	m.versionCode = r.Code
	m.versionFails = 0
	c.pool.SetVersion(t.ID, apiVersion(version))
	if m.initial && !m.probed.Load() {
		// Start at the newest version, which clients may have used before this process started.
		c.pool.RaiseVersion(apiVersion(version))
	}
	c.members.mu.Unlock()
	if version != was && version.Release != "" && was.Release != "" {
		c.log.Info("API server has another version",
			zap.String("upstream", t.ID), zap.String("version", describe(version)), zap.String("was", describe(was)))
		c.hooks.Event(admin.Event{
			Kind: admin.EventState, Cluster: c.name, Upstream: t.ID,
			Text: "runs " + describe(version) + ", was " + describe(was),
		})
	}
}

// versionOf returns the version that was last read from a member.
func (c *Cluster) versionOf(m *member) health.Version {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	return m.version
}

// sameVersion reports whether the balancer takes two members for the same version.
func (c *Cluster) sameVersion(a, b *member) bool {
	assumed := c.pool.Version()
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	return cmp.Or(apiVersion(a.version), assumed) == cmp.Or(apiVersion(b.version), assumed)
}

func apiVersion(v health.Version) balancer.Version {
	return balancer.Version{Major: v.Major, Minor: v.Minor}
}

func describe(v health.Version) string {
	return admin.UpstreamStatus{Version: v.Release, APIVersion: apiVersion(v).String()}.Runs()
}
