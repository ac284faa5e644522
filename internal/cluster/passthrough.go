package cluster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Passthrough returns what passthrough and CONNECT listeners need to know about the cluster.
func (c *Cluster) Passthrough() passthrough.Cluster {
	return passthrough.Cluster{Route: c.route, Members: c.describeMembers, Dial: c.dialPassthrough}
}

func (c *Cluster) dialPassthrough(ctx context.Context, id string) (net.Conn, *passthrough.Activity, error) {
	c.usage.markUsed()
	m := c.members.withByName()[id]
	if m == nil {
		return nil, nil, net.ErrClosed // the member has just been removed
	}
	conn, err := m.connect(ctx)
	if errors.As(err, new(httpclient.DeclinedError)) && m.record.LacksOnlyCredential() {
		// The client verifies the server itself, and has a credential of its own.
		healthData := silence.Source(func() silence.HealthData { return c.group.HealthData(id) })
		conn, err = healthData.Dial(ctx, silence.QuickDial, m.dial)
	}
	if err != nil && !errors.Is(err, errAwaitsVerification) &&
		!errors.Is(ctx.Err(), context.Canceled) && !passthrough.Looped(ctx) {
		c.group.ObserveError(id, err)
	}
	return conn, m.activity, err
}

// passthroughActivity implements [health.Options.Passthrough]. If the kubeconfig's server is a passthrough listener
// of this process, its probes count as such a connection, so one API server gets 1.5 probes a second.
func (c *Cluster) passthroughActivity(id string) (open bool, received time.Time) {
	if m := c.member(id); m != nil {
		return m.activity.Load()
	}
	return false, time.Time{}
}

// assignActivities gives members the activities of their IDs and names. r.mu is held.
func (r *memberSet) assignActivities(members map[string]*member) {
	all := make(map[string]*passthrough.Activity)
	maps.Copy(all, r.activities)
	activity := func(id string) *passthrough.Activity {
		if all[id] == nil {
			all[id] = passthrough.NewActivity()
		}
		return all[id]
	}
	for id, m := range members {
		m.activity = activity(id)
		m.nameActivity = activity(m.name)
	}
}

// keepActivities remembers the activities of the new members, and all others that have connections: a server can
// be dropped and found again, as after a change of the kubeconfig's URL. r.mu is held.
func (r *memberSet) keepActivities(members map[string]*member) {
	kept := make(map[string]*passthrough.Activity)
	for id, activity := range r.activities {
		if open, _ := activity.Load(); open {
			kept[id] = activity
		}
	}
	for id, m := range members {
		kept[id] = m.activity
		kept[m.name] = m.nameActivity
	}
	r.activities = kept
}

// adoptPassthrough gives one address of a name the connections that were dialled by that name and lead to it,
// because the name is not probed once its addresses replace it. The address must have worked or timed out: until
// then it is only assumed to be DOWN, which must not reset them.
func (c *Cluster) adoptPassthrough(m *member) {
	if m.address == "" || m.relayed() {
		return
	}
	if !m.nameActivity.Transfer(m.address, m.upstream, m.activity) {
		return
	}
	c.members.mu.Lock()
	drained := m.in(c.members.drained)
	c.members.mu.Unlock()
	if drained {
		c.drainStreams(m.upstream.ID)
	}
}

// hasPassthrough reports whether an upstream has passthrough connections. The pool does not count adopted ones.
func (c *Cluster) hasPassthrough(id string) bool {
	open, _ := c.passthroughActivity(id)
	return open
}

func (c *Cluster) describeMembers() (all []passthrough.Member) {
	for id, m := range c.members.all() {
		d := passthrough.Member{
			ID: id, Names: []string{m.name}, Silent: c.group.LastResort(id), NodeCertificate: m.nodeVerified.Load(),
		}
		if m.address != "" {
			d.Names = append(d.Names, m.address)
		}
		if _, port, err := net.SplitHostPort(m.name); err == nil && m.tls != nil {
			d.Verified = net.JoinHostPort(m.tls.ServerName, port)
		}
		if !m.relayed() {
			d.FirstHop = cmp.Or(m.address, m.name)
			if m.proxy != nil {
				d.FirstHop = upstream.HostPort(m.proxy)
			}
		}
		all = append(all, d)
	}
	return all
}
