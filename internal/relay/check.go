package relay

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A relay is idle until a host is cut off. To find a firewall problem or a wrong certificate before then,
// each host periodically checks that its peers' relays accept it.
const (
	checkInterval   = time.Minute
	recheckInterval = 5 * time.Second // while any check fails
)

// check is the result of checking one peer's relay.
type check struct {
	peer Peer
	err  error
}

var checkGuard = guard.At("check of peers' relays")

func (r *Relay) keepChecking(ctx context.Context) {
	var checked []Peer
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	for {
		all, changed := r.options.Peers()
		var peers []Peer
		for _, p := range all {
			if p.RelayAddress != "" && !p.Leaving {
				peers = append(peers, Peer{p.Name, p.RelayAddress})
			}
		}
		if !slices.Equal(peers, checked) {
			checked = peers
			timer.Reset(r.checkAll(ctx, peers))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-timer.C:
			timer.Reset(r.checkAll(ctx, checked))
		}
	}
}

// checkAll checks the peers' relays, and returns the time until the next check.
func (r *Relay) checkAll(ctx context.Context, peers []Peer) (next time.Duration) {
	bounded, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	results := make([]check, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		results[i] = check{peer, guard.ErrPanicked}
		checkGuard.GoIn(&all, func() {
			c, err := r.ask(bounded, peer, request{})
			results[i].err = err
			if err == nil {
				_ = c.Close()
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		return checkInterval
	}
	current := make(map[string]check, len(results))
	for _, c := range results {
		current[c.peer.Name] = c
	}
	before := *r.checks.Swap(&current)
	next = checkInterval
	for name, c := range current {
		r.metrics.prepare(name, r.options.Clusters())
		if c.err == nil {
			continue
		}
		next = recheckInterval
		if before[name].err == nil {
			r.options.Log.Warn("this host could not go through a peer if it were cut off",
				zap.String("peer", name), zap.Error(c.err))
		}
	}
	return next
}

// Status describes the relay; nil if r is nil.
func (r *Relay) Status() *admin.RelayStatus {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	listener := r.listener
	listenErr := r.listenErr
	r.mu.Unlock()
	checks := *r.checks.Load()
	s := &admin.RelayStatus{
		Address: r.address, Expires: r.settings.Load().expires.Expires.UTC(),
		Connections: r.joined.len(), Peers: []admin.RelayPeerStatus{},
	}
	if listenErr != nil {
		s.Error = listenErr.Error()
	} else if listener != nil {
		s.Address = listener.Addr().String()
	}
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		p := admin.RelayPeerStatus{Name: name, Address: checks[name].peer.Address}
		if err := checks[name].err; err != nil {
			p.Error = err.Error()
		}
		s.Peers = append(s.Peers, p)
	}
	return s
}
