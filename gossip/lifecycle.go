package gossip

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var maintaining = guard.At("gossip upkeep")

// Start listens, and joins the peers in the background: it is not an error if none
// is alive. If the node cannot listen for a reason that may pass, that is not an
// error either: it is logged, [Mesh.Trouble] returns it, and Start retries in the
// background. An invalid or ambiguous configuration is an error. ctx bounds the
// first attempt, as do two seconds and Stop.
func (m *Mesh) Start(ctx context.Context) error {
	loops, c, err := m.begin()
	if err != nil {
		return err
	}
	defer m.opening.Done()
	bounded, cancel := context.WithTimeout(ctx, firstOpening)
	defer cancel()
	defer opening.OnDone(loops, cancel)()
	err = m.open(bounded, c)
	if err != nil && (ctx.Err() != nil || loops.Err() != nil || !transport.MayPass(err)) {
		m.stop()
		return err
	}
	notifying.Loop(m.ctx, &m.wg, func() { m.hooks.run(m.ctx, m.options.Pulse.Beat("hooks")) })
	maintaining.Loop(loops, &m.wg, func() { m.maintain(loops) })
	if err != nil {
		opening.Loop(loops, &m.opening, func() { m.keepOpening(loops, c, err) })
		return nil
	}
	m.meet(loops)
	return nil
}

// begin marks the mesh as started, and returns the context of its loops and the
// configuration, of which Reload changes no address. The caller opens the node's end
// of the network without a lock, as [Options.Listen] is the program's, and then calls
// m.opening.Done, for which Leave and Stop wait.
func (m *Mesh) begin() (loops context.Context, c Config, err error) {
	m.starting.Lock()
	defer m.starting.Unlock()
	if m.started || m.stopped {
		return nil, Config{}, errors.New("gossip: a mesh can be started only once")
	}
	m.started = true
	m.opening.Add(1)
	m.ctx, m.stop = context.WithCancel(context.Background())
	loops, m.stopLoops = context.WithCancel(m.ctx)
	m.mu.Lock()
	m.known.own.describe(false)
	m.mu.Unlock()
	return loops, m.config, nil
}

// Leave tells the peers that this node leaves, so that they do not look for it and
// its name is free at once. It returns when that is sent, when ctx ends, or after
// five seconds. Call Stop after it.
func (m *Mesh) Leave(ctx context.Context) error {
	m.starting.Lock()
	defer m.starting.Unlock()
	if !m.started || m.left || m.stopped {
		return nil
	}
	m.left = true
	m.stopLoops() // Otherwise the node would join again.
	m.opening.Wait()
	members := m.members.Load()
	if members == nil {
		return nil
	}
	m.mu.Lock()
	m.known.own.leaving = true
	m.known.own.describe(true)
	m.mu.Unlock()
	if m.outbox.nodes() > 1 {
		// For a peer that has heard it, this node has left; for others, it fails.
		wait(ctx, 2*m.profile.GossipInterval)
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

// wait returns after d, or at the end of ctx.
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
	m.starting.Lock()
	defer m.starting.Unlock()
	if m.stopped {
		return nil
	}
	m.stopped = true
	var err error
	if m.started {
		m.mu.Lock()
		m.closed = true
		m.mu.Unlock()
		m.stopLoops()
		m.opening.Wait()
		if members := m.members.Load(); members != nil {
			err = members.Shutdown()
		}
		m.stop()
		m.wg.Wait()
	}
	m.metrics.unregister(m.options.Registerer)
	return err
}

// maintain forgets what has expired, and publishes a beacon now and then.
func (m *Mesh) maintain(ctx context.Context) {
	tick := time.NewTicker(m.profile.Tick)
	defer tick.Stop()
	beacon := time.NewTicker(m.profile.BeaconInterval)
	defer beacon.Stop()
	beat := m.options.Pulse.Beat("expiry")
	defer beat.End()
	for {
		beat.Within(m.profile.Tick)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			expire(m, time.Now())
			advanceKeys(m)
			if members := m.members.Load(); members != nil {
				members.NumMembers() // takes memberlist's lock: if that is held forever, this loop shows it
			}
		case <-beacon.C:
			m.mu.Lock()
			m.known.own.publish(replica.Subject{Kind: wire.Fact_BEACON}, nil, true)
			m.mu.Unlock()
		}
	}
}

func expire(m *Mesh, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.expire(now, m.profile)
}
