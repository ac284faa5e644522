package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// firstOpening bounds the first attempt of Start, which others wait for.
	firstOpening = 2 * time.Second
	// troubleLogEvery is how often an unchanged reason is logged.
	troubleLogEvery = 10 * time.Minute
)

// open listens, and makes the node a member.
func (m *Mesh) open(ctx context.Context, c Config) error {
	a, err := transport.Resolve(ctx, c.BindAddress, c.AdvertiseAddress, m.options.Resolver, m.options.host)
	if err != nil {
		return err
	}
	if err := m.allowed.Check(a.Advertise); err != nil {
		return err
	}
	t, err := m.options.Listen(ctx, a, m.allowed, m.metrics)
	if err != nil {
		return err
	}
	a = t.Addresses()
	m.transport = t
	m.addresses.Store(&a)
	members, err := memberlist.Create(memberlistConfig(m, a))
	if err != nil {
		m.addresses.Store(nil)
		return errors.Join(fmt.Errorf("gossip: %w", err), t.Shutdown())
	}
	m.members.Store(members)
	m.trouble.Store(nil)
	m.log.Info("gossip is listening", zap.Stringer("bind", a.Bind), zap.Stringer("advertise", a.Advertise),
		zap.String("node", m.name), zap.String("label", m.label), zap.Strings("keys", m.keys.ids()))
	return nil
}

func memberlistConfig(m *Mesh, a transport.Addresses) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label, c.Keyring = m.name, m.label, m.keys.ring
	c.Transport = m.transport
	c.AdvertiseAddr, c.AdvertisePort = a.Advertise.Addr().String(), int(a.Advertise.Port())
	c.BindPort = c.AdvertisePort
	c.ProbeInterval, c.ProbeTimeout = m.profile.ProbeInterval, m.profile.ProbeTimeout
	c.GossipInterval, c.PushPullInterval = m.profile.GossipInterval, m.profile.PushPullInterval
	c.TCPTimeout = m.profile.StreamTimeout
	c.GossipToTheDeadTime = m.profile.DeadTime
	c.DeadNodeReclaimTime = time.Nanosecond // A replacement may take a dead node's name at once. Zero means never.
	c.EnableCompression = false             // Packets are small, and decompression could be made to fill the memory.
	c.RetransmitMult = retransmitMult
	// A node that was cut off distrusts itself, and multiplies its probe interval by
	// up to this much: it is slow to see who is gone. The default of 8 is for large
	// meshes.
	c.AwarenessMaxMultiplier = 3
	delegate := recoveringDelegate{&delegate{m}}
	c.Delegate, c.Events, c.Alive, c.Conflict, c.Ping = delegate, delegate, delegate, delegate, delegate
	lines := newLogWriter(m.log, m.metrics.ignore)
	lines.otherKey = func(from netip.Addr) { noteOtherKey(m, from) }
	c.Logger = log.New(lines, "", 0)
	return c
}

var (
	opening   = guard.At("gossip opening")
	rejoining = guard.At("gossip search")
	reaching  = guard.At("gossip reachability")
)

// keepOpening tries again, after pauses that double, until the node listens or ctx
// ends. Everything but gossip works meanwhile.
func (m *Mesh) keepOpening(ctx context.Context, c Config, err error) {
	pause, limit := m.profile.RejoinInterval/10, 6*m.profile.RejoinInterval
	var logged string
	every := &rate.Sometimes{}
	for err != nil {
		text := err.Error()
		m.trouble.Store(&text)
		if text != logged {
			logged, every = text, &rate.Sometimes{Interval: troubleLogEvery}
		}
		every.Do(func() { m.log.Error("gossip cannot start; retrying, everything else works", zap.Error(err)) })
		wait(ctx, pause)
		pause = min(2*pause, limit)
		if ctx.Err() != nil {
			return
		}
		err = m.open(ctx, c)
	}
	m.meet(ctx)
}

// Trouble explains why this node, although it was started, is not a member of its
// mesh yet; "" if it is. Until then it exchanges no facts or decisions with its
// peers.
func (m *Mesh) Trouble() string {
	if text := m.trouble.Load(); text != nil {
		return *text
	}
	return ""
}

// meet begins to look for peers, once the node listens.
func (m *Mesh) meet(ctx context.Context) {
	rejoining.Loop(ctx, &m.wg, func() { m.search.Run(ctx, membership{m}) })
	reaching.Loop(ctx, &m.wg, func() { udpCheck{m}.run(ctx) })
}

// membership is the mesh for a [join.Search].
type membership struct{ mesh *Mesh }

// Peers implements [join.Mesh].
func (m membership) Peers() join.Peers {
	m.mesh.mu.Lock()
	defer m.mesh.mu.Unlock()
	return m.mesh.known.peerTable.addresses()
}

// Join implements [join.Mesh].
func (m membership) Join(address netip.AddrPort) error {
	_, err := m.mesh.members.Load().Join([]string{address.String()})
	return err
}

// reachable reports whether a peer may be at address.
func (m membership) reachable(address netip.AddrPort) bool {
	if !m.mesh.allowed.Allows(address.Addr()) || m.mesh.addresses.Load().Include(address) {
		return false
	}
	m.mesh.mu.Lock()
	defer m.mesh.mu.Unlock()
	return !m.mesh.known.removedAt(address.String())
}
