package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
)

// Package verify decides whether an address belongs to the cluster. The verify*.go files send the
// requests that it asks for, and enforce its decisions.

// identity is the verification state of one kubeconfig origin: see [auth.Endpoint.Origin].
type identity struct {
	*verify.Tracker
	origin     string
	url        string // of the kubeconfig's server
	urlChanged bool   // an earlier kubeconfig had another URL
	cachedUID  string // what an earlier process has saved for this origin; may be empty

	// inheritedUID is cached only for an earlier origin with the same URL. It is cached for this one when a
	// server confirms it, and not before: a new CA may also mean that the cluster was rebuilt.
	inheritedUID string
	confirmed    atomic.Bool

	saving sync.Mutex // see [Cluster.saveExcluded] and [Cluster.saveLevels]
}

// identityOf returns the identity for a kubeconfig, which is a new one if the origin has changed.
// c.members.mu is held.
func (c *Cluster) identityOf(e *auth.Endpoint) *identity {
	before := c.identity.Load()
	if before != nil && before.origin == e.Origin {
		return before
	}
	id := &identity{origin: e.Origin, url: e.URL.String()}
	id.cachedUID = c.cache.LoadUID(e.Origin)
	savedUID := id.cachedUID
	if before != nil {
		id.urlChanged = before.urlChanged || before.url != id.url
		if before.url == id.url && savedUID == "" { // only the CA or the egress proxy has changed
			id.inheritedUID = cmp.Or(c.cache.LoadUID(before.origin), before.inheritedUID)
			known, _ := before.UID()
			savedUID = cmp.Or(known, id.inheritedUID)
		}
	}
	id.Tracker = verify.NewTracker(savedUID, id.urlChanged)
	id.Exclude(c.cache.LoadExcluded(e.Origin))
	id.RestoreLevels(c.cache.LoadLevels(e.Origin), true)
	if before != nil && before.url == id.url {
		id.Exclude(before.Excluded())
		id.RestoreLevels(before.Levels(), false)
	}
	c.identity.Store(id)
	return id
}

// Origin returns the [auth.Endpoint.Origin] of the upstreams in use. The kubeconfig's changes a moment earlier.
func (c *Cluster) Origin() string {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	return c.identity.Load().origin
}

// SharesCA reports whether two clusters have the same CA in their kubeconfigs, and are known to have different UIDs.
func SharesCA(a, b *Cluster) bool {
	ca := a.kubeconfig.Endpoint().Authority
	if len(ca) == 0 || !bytes.Equal(ca, b.kubeconfig.Endpoint().Authority) {
		return false
	}
	uidA := a.identity.Load().LastUID()
	uidB := b.identity.Load().LastUID()
	return uidA != "" && uidB != "" && uidA != uidB
}

// confirm reports whether this is the first check after which the cluster's UID is the inherited one.
func (id *identity) confirm(uid string) bool {
	return uid != "" && uid == id.inheritedUID && id.confirmed.CompareAndSwap(false, true)
}

// describe returns what package verify needs to know about the member.
func (m *member) describe(probed bool) verify.Address {
	return verify.Address{
		Server: m.key, HostPort: cmp.Or(m.address, m.name), Primary: m.primary(), ByName: m.byName(), Configured: m.configured(), Relayed: m.relayed(),
		Discovered: m.source == admin.SourceDiscovered && !m.advertised, Unlisted: m.unlisted, Unprobed: !probed,
		Retained: m.retained, NamedAgain: m.namedAgain,
	}
}

func (m *member) verified() bool { return m.record.State(time.Now()) == verify.Verified }
func (m *member) foreign() bool  { return m.record.State(time.Now()) == verify.Foreign }

// isListedHost reports whether the user has listed the member as a host, or as a further server of a
// cluster whose upstreams include hosts.
func (c *Cluster) isListedHost(m *member) bool {
	if m.listed {
		return true
	}
	return m.source == admin.SourceFlag && c.hosts.upstreams.Any()
}

// readUID requests the cluster's UID from a member. It returns the UID or the reason for the failure,
// and which credential was sent.
func (c *Cluster) readUID(ctx context.Context, m *member) (uid string, failure health.IdentityError, sent source.Identity) {
	ctx, done := probeContext(ctx, m)
	defer done()
	uid, err := c.prober.http.ClusterIdentity(ctx, m.target())
	if failed, ok := errors.AsType[*health.IdentityError](err); ok {
		failure = *failed
	}
	return uid, failure, probeRequestsOf(ctx).credential()
}

// saveExcluded holds a lock, so that an older list cannot overwrite a newer one.
func (c *Cluster) saveExcluded(id *identity) {
	id.saving.Lock()
	defer id.saving.Unlock()
	c.cache.SaveExcluded(id.origin, id.Excluded())
}

// saveLevels is like saveExcluded.
func (c *Cluster) saveLevels(id *identity) {
	id.saving.Lock()
	defer id.saving.Unlock()
	c.cache.SaveLevels(id.origin, id.Levels())
}

// finishCheck finishes a check and applies its effects. An error says why the member must not get requests.
func (c *Cluster) finishCheck(m *member, check *verify.Check) error {
	effects, err := check.Finish(time.Now())
	if effects.CloseIdle {
		m.upstream.CloseIdle()
	}
	if effects.CloseAll || effects.Abort {
		c.closeForeign(m)
	}
	if effects.Abort {
		c.abortRequests(m)
	}
	if effects.SaveExcluded && !c.personal {
		c.saveExcluded(m.identity)
	}
	if effects.PreviousUID != "" {
		c.log.Warn("the kubeconfig's server leads to another cluster than before; requests go there from now on",
			zap.String("uid", effects.UID), zap.String("previous", effects.PreviousUID))
	}
	if effects.SaveLevels {
		c.saveLevels(m.identity)
	}
	if effects.NewLevels {
		c.log.Warn("the kubeconfig's server names other priority levels than before, so it may lead to another cluster; "+
			"only servers that name the same get requests from now on", zap.String("upstream", m.upstream.ID))
	}
	if effects.TestServers {
		c.log.Warn("the servers do not respond as Kubernetes does; using the named ones as test servers, without verification")
	}
	if effects.NoTestServers {
		c.log.Warn("a server has responded as Kubernetes does; test servers are no longer used, until kuberelay restarts",
			zap.String("upstream", m.upstream.ID))
	}
	c.onCredentialChange(effects)
	if effects.SaveUID || m.identity.confirm(effects.UID) {
		c.cache.SaveUID(m.identity.origin, effects.UID)
	}
	for id, other := range c.members.all() {
		if effects.ProbeOthers && other.record != m.record {
			c.group.ProbeNow(id)
		}
	}
	return err
}
