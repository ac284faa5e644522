package gossip

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var (
	openGuard         = guard.At("gossip opening")
	upkeepGuard       = guard.At("gossip upkeep")
	searchGuard       = guard.At("gossip search")
	reachabilityGuard = guard.At("gossip reachability")
)

// lifecycle tracks whether a mesh has started, left or stopped, and which goroutines it runs.
type lifecycle struct {
	mu                     sync.Mutex // serialises Leave, Stop, Reload and the beginning of Start
	started, left, stopped bool       // guarded by mu
	config                 Config     // guarded by mu

	cancelAll   context.CancelFunc
	cancelLoops context.CancelFunc // ends all loops but the one that calls the hooks
	opening     sync.WaitGroup     // attempts to listen; they start loops, so wait for them first
	loops       sync.WaitGroup
}

// begin marks the mesh as started. It returns the contexts of the hooks and of the other loops, and
// the configuration, whose addresses no reload can change. The caller then opens the endpoint without
// a lock, because [Options.Listen] is a user-supplied callback, and finally calls l.opening.Done.
func (l *lifecycle) begin() (hooks, loops context.Context, c Config, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started || l.stopped {
		return nil, nil, Config{}, errors.New("gossip: a mesh can be started only once")
	}
	l.started = true
	l.opening.Add(1)
	hooks, l.cancelAll = context.WithCancel(context.Background())
	loops, l.cancelLoops = context.WithCancel(hooks)
	return hooks, loops, l.config, nil
}

// stopJoining cancels the loops, and waits until no attempt to listen is under way.
func (l *lifecycle) stopJoining() {
	l.cancelLoops()
	l.opening.Wait()
}

// Start listens, and joins the peers in the background. It is not an error if no peer is alive. Nor
// is it an error if the node cannot listen for a reason that may be temporary: Start logs the
// reason, [Mesh.Trouble] returns it, and the node retries in the background. An invalid or
// ambiguous configuration is an error. The first attempt to listen ends with ctx, with Stop, or
// after two seconds.
func (m *Mesh) Start(ctx context.Context) error {
	hooks, loops, c, err := m.life.begin()
	if err != nil {
		return err
	}
	defer m.life.opening.Done()
	m.known.mu.Lock()
	m.known.own.describe(false)
	m.known.mu.Unlock()
	bounded, cancel := context.WithTimeout(ctx, firstListenTimeout)
	defer cancel()
	defer openGuard.OnDone(loops, cancel)()
	err = m.endpoint.open(bounded, c)
	if err != nil && (ctx.Err() != nil || loops.Err() != nil || !transport.MayPass(err)) {
		m.life.cancelAll()
		return err
	}
	notifyGuard.GoLoopIn(hooks, &m.life.loops, func() { m.hooks.run(hooks, m.options.Pulse.Beat("hooks")) })
	upkeepGuard.GoLoopIn(loops, &m.life.loops, func() { m.maintain(loops) })
	if err != nil {
		openGuard.GoLoopIn(loops, &m.life.opening, func() {
			if m.endpoint.retryOpen(loops, c, err) {
				m.findPeers(loops)
			}
		})
		return nil
	}
	m.findPeers(loops)
	return nil
}

// findPeers starts the loops that need an open endpoint.
func (m *Mesh) findPeers(ctx context.Context) {
	check := udpCheck{
		known: m.known, endpoint: m.endpoint, profile: m.options.Profile,
		found: m.endpoint.delegate.noteUDP, conflict: m.endpoint.delegate.reportConflict,
	}
	searchGuard.GoLoopIn(ctx, &m.life.loops, func() { m.expected.search.Run(ctx, m.endpoint) })
	reachabilityGuard.GoLoopIn(ctx, &m.life.loops, func() { check.run(ctx, m.options.Pulse.Beat("check of UDP")) })
}

// Leave tells the peers that this node leaves, so that they do not look for it and
// its name is free at once. It returns when that is sent, when ctx ends, or after
// five seconds. Call Stop after it.
func (m *Mesh) Leave(ctx context.Context) error {
	m.life.mu.Lock()
	defer m.life.mu.Unlock()
	if !m.life.started || m.life.left || m.life.stopped {
		return nil
	}
	m.life.left = true
	m.life.stopJoining()
	members := m.endpoint.members.Load()
	if members == nil {
		return nil
	}
	m.known.mu.Lock()
	m.known.own.leaving = true
	m.known.own.describe(true)
	m.known.mu.Unlock()
	if m.outbox.nodes() > 1 {
		// Give the announcement time to spread. A peer that misses it reports this node as failed.
		wait(ctx, 2*m.options.Profile.GossipInterval)
	}
	timeout := leaveTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(deadline)), time.Millisecond)
	}
	if err := members.Leave(timeout); err != nil {
		return fmt.Errorf("gossip: cannot notify all peers that this node leaves, so they may report it as failed: %w", err)
	}
	return nil
}

// wait returns after d, or when ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

const leaveTimeout = 5 * time.Second

// Stop ends everything, unregisters the metrics, and returns when no hook is
// running any more. Without Leave before it, peers report the node as failed. It can
// be called again.
func (m *Mesh) Stop() error {
	first, err := m.shutDown()
	if first { // later, the same metrics may be another mesh's
		m.metrics.unregister(m.options.Registerer)
	}
	return err
}

// shutDown ends the mesh's goroutines, and reports whether it was the first call to do so.
func (m *Mesh) shutDown() (first bool, err error) {
	m.life.mu.Lock()
	defer m.life.mu.Unlock()
	if m.life.stopped {
		return false, nil
	}
	m.life.stopped = true
	if m.life.started {
		m.endpoint.stopSending()
		m.life.stopJoining()
		if members := m.endpoint.members.Load(); members != nil {
			err = members.Shutdown()
		}
		m.life.cancelAll()
		m.life.loops.Wait()
		m.endpoint.senders.Wait()
	}
	return true, err
}

// maintain forgets what has expired, continues a change of keys, and publishes a periodic beacon.
func (m *Mesh) maintain(ctx context.Context) {
	tick := time.NewTicker(m.options.Profile.Tick)
	defer tick.Stop()
	beacon := time.NewTicker(m.options.Profile.BeaconInterval)
	defer beacon.Stop()
	beat := m.options.Pulse.Beat("expiry")
	defer beat.End()
	for {
		beat.Within(m.options.Profile.Tick)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			m.known.expire(time.Now(), m.options.Profile)
			m.keys.advance()
			if members := m.endpoint.members.Load(); members != nil {
				members.NumMembers() // takes memberlist's lock, so that a deadlock there stalls this loop and is noticed
			}
		case <-beacon.C:
			m.known.mu.Lock()
			m.known.own.publish(replica.Subject{Kind: wire.Fact_BEACON}, nil, true)
			m.known.mu.Unlock()
		}
	}
}
