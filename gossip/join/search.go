package join

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

const (
	// lookupRounds is the number of intervals after which names are looked up again even if no peer
	// is missing, because a name may have gained addresses.
	lookupRounds = 30
	// logEvery is how often a seed that cannot be looked up is logged.
	logEvery = 10 * time.Minute
	// maxJoins is how many addresses are joined at the same time.
	maxJoins = 8
)

var (
	lookupGuard   = guard.At("gossip lookup")
	joinGuard     = guard.At("gossip join")
	exchangeGuard = guard.At("gossip exchange")
)

// Mesh is the mesh for which a [Search] finds peers.
type Mesh interface {
	// Peers returns the addresses of the live and the failed peers.
	Peers() Peers
	// Join exchanges all facts with the node at address.
	Join(address netip.AddrPort) error
}

// Peers are the addresses of a node's peers.
type Peers struct {
	Alive, Failed []netip.AddrPort
	// Lost counts the peers that have failed or left so far.
	Lost int
}

// Meter counts what a search does.
type Meter interface {
	// CountJoin gets the result of a join.
	CountJoin(err error)
	// CountLookupError counts a configured peer that cannot be looked up.
	CountLookupError()
}

// Options configure a [Search]. All fields except Pulse are required.
type Options struct {
	// Interval is the time, ± 10 %, between two rounds.
	Interval time.Duration
	Resolver Resolver
	// Reachable reports whether a peer may be at address: it is within allowedCIDRs, and does not lead back to
	// this node. No other address is contacted, even if a seed resolves to it.
	Reachable func(address netip.AddrPort) bool
	Log       *zap.Logger
	Meter     Meter
	// Pulse receives the search's heartbeats, so that a stall is noticed.
	Pulse stall.Subject
}

// Search joins every peer that should be in the mesh and is not. This repairs the mesh after a
// partition, because memberlist soon stops contacting dead nodes, and then forgets them
// (memberlist#222).
type Search struct {
	Options
	seeds    atomic.Pointer[[]Seed]
	missing  atomic.Pointer[[]string]
	failed   atomic.Pointer[Failures]
	resolved atomic.Pointer[map[string][]netip.AddrPort]
	kick     chan struct{} // cap 1
}

// New returns a search for the given seeds, which begins with [Search.Run].
func New(o Options, seeds []Seed) *Search {
	s := &Search{Options: o, kick: make(chan struct{}, 1)}
	s.seeds.Store(&seeds)
	return s
}

// Seek replaces the seeds and begins a round at once.
func (s *Search) Seek(seeds []Seed) {
	s.seeds.Store(&seeds)
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

// Missing returns the addresses at which a peer should be and has not been found, sorted.
func (s *Search) Missing() []string {
	if missing := s.missing.Load(); missing != nil {
		return slices.Clone(*missing)
	}
	return nil
}

// Resolved returns the last known addresses of the seeds that are not IP addresses, by [Seed.String]. It includes
// addresses that are not [Options.Reachable]. The caller must not change the result.
func (s *Search) Resolved() map[string][]netip.AddrPort {
	if resolved := s.resolved.Load(); resolved != nil {
		return *resolved
	}
	return nil
}

// Failures are the errors of a search's latest attempts.
type Failures struct {
	// Joins has the error of the latest join for each address at which a peer is missing.
	Joins map[string]error
	// Lookups are the seeds that cannot be looked up.
	Lookups []string
	// Unresolved are the seeds for which no lookup has worked yet.
	Unresolved []string
}

// Failures says why peers are not found. The caller must not change the result.
func (s *Search) Failures() Failures {
	if failed := s.failed.Load(); failed != nil {
		return *failed
	}
	return Failures{}
}

// Run searches until ctx ends.
func (s *Search) Run(ctx context.Context, mesh Mesh) {
	r := &rounds{
		Search: s, mesh: mesh, names: map[string]*name{},
		joining: map[netip.AddrPort]bool{}, succeeded: map[netip.AddrPort]success{},
		sought: map[string]bool{}, errs: map[string]error{},
		lookups: make(chan lookup), joins: make(chan joined), slots: make(chan struct{}, maxJoins),
	}
	defer r.work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	beat := s.Pulse.Beat("search for peers")
	defer beat.End()
	for {
		beat.Within(s.Interval * 11 / 10)
		select {
		case <-ctx.Done():
			return
		case <-s.kick:
			clear(r.succeeded) // Other networks may be allowed now.
			r.round(ctx)
		case <-timer.C:
			r.round(ctx)
			timer.Reset(s.Interval*9/10 + rand.N(s.Interval/5))
		case l := <-r.lookups:
			r.lookedUp(ctx, l)
		case j := <-r.joins:
			r.joined(j)
		}
		r.report()
		r.settle(ctx)
	}
}

// rounds is the state of a running search. Only the loop in Run accesses it. Lookups and joins run
// concurrently, so that a slow one does not delay the others.
type rounds struct {
	*Search
	mesh    Mesh
	names   map[string]*name // by the text of the seed
	joining map[netip.AddrPort]bool
	// succeeded has the addresses at which the last join succeeded. A peer may advertise a different address from
	// the one at which it was found. So these addresses do not count as missing until another peer is lost.
	succeeded map[netip.AddrPort]success
	sought    map[string]bool  // the addresses at which a peer is missing
	errs      map[string]error // the last join error for each address in sought
	settled   bool

	lookups chan lookup
	joins   chan joined
	slots   chan struct{}
	work    sync.WaitGroup
}

// report publishes who is missing, and why.
func (r *rounds) report() {
	maps.DeleteFunc(r.errs, func(address string, _ error) bool { return !r.sought[address] })
	failed := Failures{Joins: maps.Clone(r.errs)}
	resolved := map[string][]netip.AddrPort{}
	for _, seed := range *r.seeds.Load() {
		n := r.names[seed.text]
		if n == nil {
			continue
		}
		if n.failed {
			failed.Lookups = append(failed.Lookups, seed.String())
		}
		if !n.resolved {
			failed.Unresolved = append(failed.Unresolved, seed.String())
		}
		resolved[seed.String()] = append(resolved[seed.String()], n.found...)
	}
	r.resolved.Store(&resolved)
	r.failed.Store(&failed)
	r.missing.Store(new(slices.Sorted(maps.Keys(r.sought))))
}

// success records a successful join.
type success struct {
	lost int // how many peers had been lost before the join
	at   time.Time
}

// found reports whether the node that accepted a join can still be assumed to be in the mesh. That node may have
// been about to leave, and would then be gone without counting as lost. So a successful join is trusted only for a
// limited time, and only while some peer is alive.
func (r *rounds) found(a success, peers Peers) bool {
	return a.lost == peers.Lost && len(peers.Alive) > 0 && time.Since(a.at) < lookupRounds*r.Interval
}

// name is the lookup state of a seed that is not an IP address.
type name struct {
	busy     bool
	at       time.Time // when the last look-up began
	found    []netip.AddrPort
	failed   bool
	resolved bool // some lookup has succeeded, at least in part
	log      rate.Sometimes
}

type lookup struct {
	seed  Seed
	found []netip.AddrPort
	err   error
}

type joined struct {
	address netip.AddrPort
	lost    int
	err     error
}

// round joins the missing peers whose addresses are known, and begins to look up the other seeds.
func (r *rounds) round(ctx context.Context) {
	seeds := *r.seeds.Load()
	peers := r.mesh.Peers()
	known := slices.Clone(peers.Failed)
	names := map[string]*name{}
	for _, seed := range seeds {
		if seed.address.IsValid() {
			known = append(known, seed.address)
			continue
		}
		n := r.names[seed.text]
		if n == nil {
			n = &name{log: rate.Sometimes{Interval: logEvery}}
		}
		names[seed.text] = n
		known = append(known, n.found...)
	}
	r.names = names
	maps.DeleteFunc(r.succeeded, func(_ netip.AddrPort, a success) bool { return !r.found(a, peers) })
	clear(r.sought)
	missing := r.join(ctx, known, peers)
	now := time.Now()
	for _, seed := range seeds {
		n := names[seed.text]
		if n == nil || n.busy {
			continue
		}
		fresh := !n.failed && now.Sub(n.at) < lookupRounds*r.Interval
		if fresh && !missing && len(peers.Alive) > 0 {
			continue
		}
		n.busy = true
		n.at = now
		l := lookup{seed: seed, err: guard.ErrPanicked}
		lookupGuard.GoIn(&r.work, func() { l.found, l.err = seed.Resolve(ctx, r.Resolver) }, func() {
			select {
			case r.lookups <- l:
			case <-ctx.Done():
			}
		})
	}
}

// lookedUp joins the addresses that a look-up found.
func (r *rounds) lookedUp(ctx context.Context, l lookup) {
	n := r.names[l.seed.text]
	if n == nil {
		return // It was removed from the configuration meanwhile.
	}
	slices.SortFunc(l.found, netip.AddrPort.Compare)
	l.found = slices.Compact(l.found)
	n.busy = false
	n.failed = l.err != nil
	if !n.failed || len(l.found) > 0 { // a peer is still expected while its name cannot be looked up
		n.found = l.found[:min(len(l.found), maxAddresses)]
	}
	n.resolved = n.resolved || !n.failed || len(n.found) > 0
	if n.failed {
		r.Meter.CountLookupError()
		n.log.Do(func() {
			r.Log.Warn("cannot look up a peer of gossip.peers; retrying", zap.Stringer("peer", l.seed), zap.Error(l.err))
		})
	}
	r.join(ctx, n.found, r.mesh.Peers())
}

// join begins to join the addresses at which a peer is missing, and reports
// whether there are any.
func (r *rounds) join(ctx context.Context, addresses []netip.AddrPort, peers Peers) (missing bool) {
	seen := map[netip.AddrPort]bool{}
	for _, address := range peers.Alive {
		seen[address] = true
	}
	for _, address := range addresses {
		if seen[address] {
			continue
		}
		before, succeeded := r.succeeded[address]
		alreadyFound := succeeded && r.found(before, peers)
		if alreadyFound || !r.Reachable(address) {
			continue
		}
		seen[address] = true
		r.sought[address.String()] = true
		missing = true
		if r.joining[address] || len(r.joining) >= maxAddresses {
			continue
		}
		r.joining[address] = true
		j := joined{address: address, lost: peers.Lost, err: guard.ErrPanicked}
		joinGuard.GoIn(&r.work, func() {
			select {
			case r.slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			defer func() { <-r.slots }()
			j.err = r.mesh.Join(address)
		}, func() {
			select {
			case r.joins <- j:
			case <-ctx.Done():
			}
		})
	}
	return missing
}

// joined notes the result of a join. memberlist logs errors, at level debug: a
// peer may be away for days.
func (r *rounds) joined(j joined) {
	delete(r.joining, j.address)
	delete(r.succeeded, j.address)
	r.Meter.CountJoin(j.err)
	r.errs[j.address.String()] = j.err
	if j.err == nil {
		delete(r.sought, j.address.String())
		r.succeeded[j.address] = success{j.lost, time.Now()}
	}
}

// settle exchanges all facts once more, soon after the first peer was found. When many nodes start
// at the same time, this spreads their facts faster than gossip does.
func (r *rounds) settle(ctx context.Context) {
	if r.settled || len(r.mesh.Peers().Alive) == 0 {
		return
	}
	r.settled = true
	exchangeGuard.GoIn(&r.work, func() {
		timer := time.NewTimer(r.Interval / 10)
		defer timer.Stop()
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		if alive := r.mesh.Peers().Alive; len(alive) > 0 {
			_ = r.mesh.Join(alive[rand.N(len(alive))])
		}
	})
}
