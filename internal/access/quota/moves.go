package quota

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// maxMoves bounds the moves of one round, whatever clients and peers send.
const maxMoves = 2048

// Moves ends the streams that their clients have opened again. When the network between a client
// and a host breaks, the host takes minutes to notice, and would count the client's old streams
// beside the new ones. The zero value is ready, and safe for concurrent use.
type Moves struct {
	mu    sync.Mutex
	own   gossip.Moves // guarded by mu: of this host's clients, since the last round
	heard gossip.Moves // guarded by mu: from peers, since the last round
}

// Reopened records that a client has reopened a stream, whether or not the request is admitted.
func (m *Moves) Reopened(s hosts.Stream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = merge(m.own, gossip.Moves{s.ID: s.Attempt})
}

// AddFromPeer notes the moves that a peer has announced.
func (m *Moves) AddFromPeer(moves gossip.Moves) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heard = merge(m.heard, moves)
}

func merge(all, more gossip.Moves) gossip.Moves {
	if all == nil {
		all = gossip.Moves{}
	}
	for id, attempt := range more {
		if _, known := all[id]; known || len(all) < maxMoves {
			all[id] = max(all[id], attempt)
		}
	}
	return all
}

func (m *Moves) take() (own, heard gossip.Moves) {
	m.mu.Lock()
	defer m.mu.Unlock()
	own = m.own
	heard = m.heard
	m.own = nil
	m.heard = nil
	return own, heard
}

// Run calls announce with the moves of this host's clients, and calls end with all moves, until ctx ends.
// Each move is announced in two rounds, because a packet may be lost. Both rounds happen before excess
// watches are ended.
func (m *Moves) Run(ctx context.Context, announce, end func(gossip.Moves)) {
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()
	var before gossip.Moves
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		own, heard := m.take()
		if len(own)+len(before) > 0 {
			announce(merge(maps.Clone(own), before))
		}
		for _, moves := range []gossip.Moves{own, heard} {
			if len(moves) > 0 {
				end(moves)
			}
		}
		before = own
	}
}

var errMoved = &flight.EndedError{Reason: flight.CloseClient, Message: "the client has opened the stream again"}

// EndMoved returns the func that ends the earlier attempts of moved streams in a registry.
func EndMoved(registry *accesscontrol.Registry) func(gossip.Moves) {
	return func(moves gossip.Moves) {
		registry.Revoke(func(c *accesscontrol.Caller) error {
			if c.Stream.ID != 0 && c.Stream.Attempt < moves[c.Stream.ID] {
				return errMoved
			}
			return nil
		})
	}
}
