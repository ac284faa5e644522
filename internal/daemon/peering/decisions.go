package peering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// ErrNotSent is the error of a decision that took effect on this host only.
var ErrNotSent = errors.New("applied on this host, but not sent to the others")

// Exchange sends the peers what was decided here, and takes over what they decided.
// Both end up in the [decision.Store]; the caller applies what has changed there,
// and keeps other decisions from being made meanwhile. Decisions that cannot be sent
// are an error that wraps [ErrNotSent]; they are sent with the next ones.
func (m *Mesh) Exchange() error {
	if m == nil {
		return nil
	}
	pending := m.options.Decisions.Snapshot().Pending
	if len(pending) == 0 || !m.joined.Load() { // else it is not known yet what the peers have decided
		m.settle(pending)
		return nil
	}
	var unsent []gossip.Intent
	var problems []error
	for _, i := range decision.ToSend(pending, m.gossip.Export(), time.Now()) {
		if _, err := m.gossip.Intend(i); err != nil {
			unsent, problems = append(unsent, i), append(problems, err)
		}
	}
	m.settle(unsent)
	if len(problems) == 0 {
		m.unsent.Store(0)
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotSent, problems[0])
}

// Follow takes over what the peers decided, as [Mesh.Exchange] does, and sends
// nothing.
func (m *Mesh) Follow() {
	if m != nil {
		m.settle(m.options.Decisions.Snapshot().Pending)
	}
}

func (m *Mesh) settle(pending []gossip.Intent) {
	decided := m.gossip.Export()
	noteRemovals(m, decided)
	m.options.Decisions.Settle(decided, pending, &m.known.Load().Known)
	if len(m.options.Decisions.Snapshot().Pending) > len(pending) { // a peer's revocation has ended grants
		m.signal()
	}
}

// ExchangeSoon has [Options].Decided called, which exchanges decisions.
func (m *Mesh) ExchangeSoon() {
	if m != nil {
		m.signal()
	}
}

// LogUnsent logs the error of an [Mesh.Exchange] that no operator waits for, whenever
// the number of unsent decisions has changed.
func (m *Mesh) LogUnsent(err error) {
	if err == nil {
		return
	}
	if n := int64(len(m.options.Decisions.Snapshot().Pending)); m.unsent.Swap(n) != n {
		m.log.Error("decisions not yet sent to peers", zap.Int64("decisions", n), zap.Error(err))
	}
}

// decisionTimeout is how long a decision may take, as it may have to wait for a reload.
const decisionTimeout = 20 * time.Second

// keepFollowing reports until ctx ends that peers have decided something.
func (m *Mesh) keepFollowing(ctx context.Context) {
	m.signal() // after a panic, the interrupted exchange is repeated
	beat := m.options.Pulse.Beat("decisions of peers")
	defer beat.End()
	for {
		beat.Rest()
		select {
		case <-ctx.Done():
			return
		case <-m.decided:
			beat.Within(decisionTimeout)
		}
		follow(m)
	}
}

func (m *Mesh) signal() {
	select {
	case m.decided <- struct{}{}:
	default:
	}
}

// LogChange logs a decision that took effect here, if another host made it.
func (m *Mesh) LogChange(c decision.Change) {
	if m == nil || c.By == "" || c.By == m.name {
		return
	}
	fields := []zap.Field{zap.String("kind", string(c.Kind)), zap.Bool("on", c.On), zap.String("by", c.By), zap.String("reason", c.Reason)}
	if c.Kind == gossip.Revoke {
		fields = append(fields, zap.String("client", c.Client))
	} else {
		fields = append(fields, zap.String("cluster", c.Cluster), zap.String("upstream", c.Upstream))
	}
	m.log.Info("applied a decision of another host", fields...)
}
