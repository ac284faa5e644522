package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// firstListenTimeout limits the first attempt to listen, because the caller of Start waits for it.
	firstListenTimeout = 2 * time.Second
	// troubleLogEvery is how often the same failure to listen is logged.
	troubleLogEvery = 10 * time.Minute
)

// endpoint is this node's connection to the network: its sockets, and the memberlist that runs on them.
type endpoint struct {
	options  Options
	metrics  *metrics
	label    string
	allowed  *transport.AllowList
	keys     *keyring
	known    *meshState
	delegate *delegate

	// These are set once the node listens, by Start or in the background.
	members   atomic.Pointer[memberlist.Memberlist]
	transport memberlist.NodeAwareTransport
	addresses atomic.Pointer[transport.Addresses]
	trouble   atomic.Pointer[string] // why the node does not listen yet

	mu      sync.Mutex  // held while senders are added or closed is set
	closed  atomic.Bool // nothing more is sent
	senders sync.WaitGroup
}

// open listens, and makes the node a member.
func (e *endpoint) open(ctx context.Context, c Config) error {
	a, err := transport.Resolve(ctx, c.BindAddress, c.AdvertiseAddress, e.options.Resolver, e.options.host)
	if err != nil {
		return err
	}
	if err := e.allowed.Check(a.Advertise); err != nil {
		return err
	}
	t, err := e.options.Listen(ctx, a, e.allowed, e.metrics)
	if err != nil {
		return err
	}
	a = t.Addresses()
	e.transport = t
	e.addresses.Store(&a)
	members, err := memberlist.Create(e.memberlistConfig(a))
	if err != nil {
		e.addresses.Store(nil)
		return errors.Join(fmt.Errorf("gossip: %w", err), t.Shutdown())
	}
	e.members.Store(members)
	e.trouble.Store(nil)
	e.options.Log.Info("gossip is listening", zap.Stringer("bind", a.Bind), zap.Stringer("advertise", a.Advertise),
		zap.String("node", e.known.name), zap.String("label", e.label), zap.Strings("keys", e.keys.ids()))
	return nil
}

func (e *endpoint) memberlistConfig(a transport.Addresses) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = e.known.name
	c.Label = e.label
	c.Keyring = e.keys.ring
	c.Transport = e.transport
	c.AdvertiseAddr = a.Advertise.Addr().String()
	c.AdvertisePort = int(a.Advertise.Port())
	c.BindPort = c.AdvertisePort
	c.ProbeInterval = e.options.Profile.ProbeInterval
	c.ProbeTimeout = e.options.Profile.ProbeTimeout
	c.GossipInterval = e.options.Profile.GossipInterval
	c.PushPullInterval = e.options.Profile.PushPullInterval
	c.TCPTimeout = e.options.Profile.StreamTimeout
	c.GossipToTheDeadTime = e.options.Profile.DeadTime
	c.DeadNodeReclaimTime = time.Nanosecond // A replacement may take a dead node's name at once. Zero means never.
	c.EnableCompression = false             // Packets are small, and decompression could be made to fill the memory.
	c.RetransmitMult = retransmitMult
	// A node that was cut off lowers its own health score, and multiplies its probe interval by up
	// to this factor. It is then slow to notice failed peers. The default of 8 is meant for large
	// meshes.
	c.AwarenessMaxMultiplier = 3
	delegate := recoveringDelegate{e.delegate}
	c.Delegate = delegate
	c.Events = delegate
	c.Alive = delegate
	c.Conflict = delegate
	c.Ping = delegate
	lines := newLogWriter(e.options.Log, e.metrics.ignore)
	lines.node = e.known.name
	lines.otherKey = e.known.noteOtherKey
	c.Logger = log.New(lines, "", 0)
	return c
}

// retryOpen retries after open has failed with err. It returns true once the node listens, and false if ctx
// ends first. It does not back off, because the host learns of no revocation meanwhile.
func (e *endpoint) retryOpen(ctx context.Context, c Config, err error) bool {
	var logged string
	every := &rate.Sometimes{}
	for err != nil {
		text := err.Error()
		e.trouble.Store(&text)
		if text != logged {
			logged = text
			every = &rate.Sometimes{Interval: troubleLogEvery}
		}
		every.Do(func() { e.options.Log.Error("gossip cannot start; retrying, everything else works", zap.Error(err)) })
		wait(ctx, e.options.Profile.RejoinInterval/10)
		if ctx.Err() != nil {
			return false
		}
		err = e.open(ctx, c)
	}
	return true
}

// Peers implements [join.Mesh].
func (e *endpoint) Peers() join.Peers {
	e.known.mu.Lock()
	defer e.known.mu.Unlock()
	return e.known.peerTable.addresses()
}

// Join implements [join.Mesh].
func (e *endpoint) Join(address netip.AddrPort) error {
	_, err := e.members.Load().Join([]string{address.String()})
	return err
}

// reachable reports whether a peer may be at address.
func (e *endpoint) reachable(address netip.AddrPort) bool {
	if !e.allowed.Allows(address.Addr()) || e.addresses.Load().Include(address) {
		return false
	}
	e.known.mu.Lock()
	defer e.known.mu.Unlock()
	return !e.known.removedAt(address.String())
}

var sendGuard = guard.At("gossip sending")

// sendTo sends a message over TCP to the live peers for which wanted is true. Without this, a peer
// that UDP does not reach would learn of a decision only with the next exchange of all facts.
func (e *endpoint) sendTo(wanted func(node string) bool, raw []byte) {
	peers := e.known.living()
	members := e.members.Load()
	e.mu.Lock()
	defer e.mu.Unlock()
	if members == nil || e.closed.Load() {
		return
	}
	slots := make(chan struct{}, 8)
	for _, p := range peers {
		if !wanted(p.name) {
			continue
		}
		sendGuard.GoIn(&e.senders, func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			e.metrics.countSent(sentDecision, len(raw))
			if err := members.SendReliable(p.node(), raw); err != nil && !e.closed.Load() {
				e.options.Log.Debug("cannot send a decision or a receipt to the peer by a connection",
					zap.String("peer", p.name), zap.Error(err))
			}
		})
	}
}

// sendPackets sends packets about clients' usage to each live peer.
func (e *endpoint) sendPackets(packets [][]byte) {
	members := e.members.Load()
	if members == nil || e.closed.Load() {
		return
	}
	for _, p := range e.known.living() {
		for _, raw := range packets {
			e.metrics.countSent(sentUsage, len(raw))
			if err := members.SendBestEffort(p.node(), raw); err != nil {
				e.options.Log.Debug("cannot send clients' usage to the peer", zap.String("peer", p.name), zap.Error(err))
			}
		}
	}
}

// stopSending makes later calls of sendTo and sendPackets do nothing.
func (e *endpoint) stopSending() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed.Store(true)
}
