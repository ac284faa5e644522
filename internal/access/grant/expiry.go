package grant

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/decision"
)

// expiryTick is how often grants are checked for their end.
const expiryTick = 250 * time.Millisecond

// moment is a reading of two clocks: the wall clock, which can be set, and the monotonic clock.
type moment struct {
	wall time.Time
	up   time.Duration // since the service was made
}

// ledger remembers when each active grant ends by the monotonic clock, so that no change of the
// wall clock prolongs a grant. The zero value is ready; it is not safe for concurrent use.
type ledger struct {
	ends  map[string]time.Duration                 // by ID, as moment.up
	names map[decision.GrantKey]decision.GrantName // for grants that a reload removes: the store has only a hash

	over        []Grant // the active grants that the last call of grants found expired
	unpermitted []Grant // the other approved grants that it omitted because of the configuration
	early       bool    // that call omitted a grant that is dated in the future
}

// grants returns the pending and active grants, oldest first. Grants that the local
// configuration does not permit are omitted.
func (l *ledger) grants(s decision.State, offered offers, now moment) (all []Grant) {
	ends := make(map[string]time.Duration)
	names := make(map[decision.GrantKey]decision.GrantName)
	l.over = nil
	l.unpermitted = nil
	l.early = false
	for _, i := range s.Grants() {
		if !wellFormed(i) {
			continue
		}
		g, permitted := offered.resolve(i)
		if name, known := l.names[g.stored]; known && g.Policy == "" {
			g.GrantName = name
		}
		names[g.stored] = g.GrantName
		future := now.wall.Before(g.Since.Add(-decision.MaxSkew))
		l.early = l.early || future
		if g.State == Active {
			end, known := l.ends[g.ID]
			if !known {
				end = now.up + min(g.Until.Sub(now.wall), g.Until.Sub(g.Since))
			}
			if i.Expired(now.wall) || future {
				end = 0 // even if the wall clock is corrected later
			}
			ends[g.ID] = end
			if now.up >= end {
				l.over = append(l.over, g)
				continue
			}
		}
		switch {
		case i.Expired(now.wall), future, s.Refuses(g.Client, now.wall):
			continue
		case permitted:
			all = append(all, g)
		case g.State == Active:
			l.unpermitted = append(l.unpermitted, g)
		}
	}
	l.ends = ends
	l.names = names
	oldestFirst := func(a, b Grant) int { return a.Since.Compare(b.Since) }
	slices.SortStableFunc(all, oldestFirst)
	slices.SortStableFunc(l.unpermitted, oldestFirst)
	return all
}

// dropExpired records the end of the expired grants, so that a restart with a clock that is behind
// does not bring them back. Only the grants that this host has decided end on the peers as well,
// since this host's clock may be ahead. It reports whether there is anything to send to the peers.
func (l *ledger) dropExpired(store *decision.Store, host string) (send bool) {
	var own []decision.GrantKey
	var foreign []string
	for _, g := range l.over {
		if g.By == "" || g.By == host {
			own = append(own, g.stored)
		} else {
			foreign = append(foreign, g.ID)
		}
	}
	if len(foreign) > 0 {
		store.MarkOver(foreign)
	}
	if len(own) > 0 {
		store.Withdraw(own...)
	}
	return len(own) > 0
}

// WatchExpiry ends grants and requests when their time is over, until ctx ends.
func (s *Service) WatchExpiry(ctx context.Context) {
	tick := time.NewTicker(expiryTick)
	defer tick.Stop()
	beat := s.o.Pulse.Beat("end of grants")
	defer beat.End()
	for {
		beat.Within(expiryTick)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if s.timed.Load() {
			beat.Within(decision.Timeout)
			s.o.Reapply()
		}
	}
}
