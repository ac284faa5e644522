package steering

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxKinds is how many kinds of failed requests are remembered for one client. The least recently used goes.
	maxKinds = 64
	// maxClients is how many clients with such requests are remembered. Further ones are not compared.
	maxClients = 4096
	// moveInterval is the least time between two moves of a client.
	moveInterval = time.Minute
)

// Table owns what a cluster remembers of errors and their comparison. The zero value is ready to use, and safe
// for concurrent use.
type Table struct {
	clients sync.Map // *client by [Request.Client]

	mu       sync.Mutex // serialises the changes of clients, and guards each history and the rest
	size     int        // of clients
	prunedAt time.Time
	moves    []move          // the evidence for a mark
	marks    map[string]mark // by upstream
}

type client struct {
	kinds   atomic.Pointer[[]*entry] // never nil; the least recently used first
	movedAt time.Time                // guarded by Table.mu
}

// entry is a kind's history, with a copy of its failures that needs no lock.
type entry struct {
	failed []Failure
	judged bool // it has a verdict that rests on a comparison
	expiry time.Time
	*history
}

func (c *client) find(kind Kind, now time.Time) *entry {
	for _, e := range *c.kinds.Load() {
		if e.kind == kind && now.Before(e.expiry) {
			return e
		}
	}
	return nil
}

// Failed returns the client's failures of the request's kind. It neither locks nor allocates.
func (t *Table) Failed(r Request) []Failure {
	if e := t.find(r); e != nil {
		return e.failed
	}
	return nil
}

func (t *Table) find(r Request) *entry {
	if c, ok := t.clients.Load(r.Client); ok {
		return c.(*client).find(r.Kind, time.Now())
	}
	return nil
}

// onlyOtherScopesWait reports whether an upstream's failures do nothing but wait for the next request in their
// own scopes. That can last for minutes, in which the client's other requests should take no lock.
func (t *Table) onlyOtherScopesWait(r Request, upstream string) bool {
	e := t.find(r)
	return e != nil && !e.judged && !slices.ContainsFunc(e.failed, func(f Failure) bool {
		return f.Upstream == upstream && (f.Scope == r.Scope || !f.awaitsScope() || f.steersIn(r.Scope, time.Now()))
	})
}

// Steer reports whether a request should avoid an upstream with such a failure.
func (t *Table) Steer(r Request, choice Choice) bool {
	if t.onlyOtherScopesWait(r, choice.Upstream) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c, h, now := t.history(r)
	defer c.store(h, now)
	return h.steer(r.Scope, choice, now)
}

// AddError records a server error, and reports whether the request is worth sending to one of the others,
// which are the servers that could take the upstream's place.
func (t *Table) AddError(r Request, f Failure, others []string) (compare bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, h, now := t.history(r)
	defer c.store(h, now)
	t.withdrawMarks(r.Kind, f.Upstream)
	f.Scope = r.Scope.clone()
	f.Object = strings.Clone(f.Object)
	f.at = now
	h.add(f, others)
	return c != nil && !h.paused(r.Scope)
}

// End records the result of a request that has had an error, was steered, or went to an upstream in [Table.Failed].
func (t *Table) End(r Request, result Result) (do Actions) {
	if result.First == "" && result.FailedAt == nil && t.onlyOtherScopesWait(r, result.Upstream) {
		return do
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c, h, now := t.history(r)
	defer c.store(h, now)
	if do = h.end(r.Scope, result, c.mayMove(now), now); do.Move {
		c.movedAt = now
	}
	if m := t.marks[result.Upstream]; result.Succeeded && m.Kind == r.Kind && m.scope == r.Scope {
		delete(t.marks, result.Upstream)
	}
	rescues := max(do.rescues, h.verdicts[do.Upstream].rescues)
	do.ManyLeft = t.considerMark(r, result.Path, do, rescues, now)
	return do
}

// Repaired ends the mark of an upstream, and the steering of all clients away from it.
func (t *Table) Repaired(upstream string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.marks, upstream)
	t.moves = slices.DeleteFunc(t.moves, func(m move) bool { return m.upstream == upstream })
	there := func(f Failure) bool { return f.Upstream == upstream }
	now := time.Now()
	for _, c := range t.clients.Range {
		for _, e := range *c.(*client).kinds.Load() {
			if slices.ContainsFunc(e.failed, there) {
				e.expire(now)
				e.forget(there)
				c.(*client).store(e.history, now)
			}
		}
	}
}

// history returns the history of a request's client and kind. c is nil if the table is full. t.mu is held.
func (t *Table) history(r Request) (c *client, h *history, now time.Time) {
	now = time.Now()
	if c = t.client(r.Client, now); c != nil {
		if e := c.find(r.Kind, now); e != nil {
			e.expire(now)
			return c, e.history, now
		}
	}
	return c, &history{
		kind: r.Kind.clone(), verdicts: map[string]verdict{}, errorAt: map[string]time.Time{}, pausedAt: map[Scope]time.Time{},
	}, now
}

// store publishes a history after its use. t.mu is held.
func (c *client) store(h *history, now time.Time) {
	if c == nil {
		return
	}
	judged := false
	expiry := now.Add(errorMemory)
	for _, v := range h.verdicts {
		judged = judged || v.confirmed || v.rescues > 0
	}
	if e := c.find(h.kind, now); e != nil && e.judged == judged && expiry.Sub(e.expiry) < time.Second && slices.Equal(e.failed, h.failures) {
		return // nothing has changed since it was stored a moment ago
	}
	e := &entry{slices.Clone(h.failures), judged, expiry, h}
	kinds := slices.DeleteFunc(slices.Clone(*c.kinds.Load()), func(old *entry) bool { return old.kind == h.kind })
	c.kinds.Store(new(append(kinds[max(0, len(kinds)+1-maxKinds):], e)))
}

func (c *client) mayMove(now time.Time) bool { return c != nil && now.Sub(c.movedAt) >= moveInterval }

// AllowMove reports whether a client may move now for another reason than a server error, and counts that move.
func (t *Table) AllowMove(name string) bool {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.client(name, now)
	if !c.mayMove(now) {
		return false
	}
	c.movedAt = now
	return true
}

// client returns a client, which may be new. It returns nil if the table is full. t.mu is held.
func (t *Table) client(name string, now time.Time) *client {
	if now.Sub(t.prunedAt) >= moveInterval {
		t.prune(now)
	}
	if c, ok := t.clients.Load(name); ok {
		return c.(*client)
	}
	if t.size == maxClients {
		return nil
	}
	c := new(client)
	c.kinds.Store(new([]*entry))
	t.clients.Store(name, c)
	t.size++
	return c
}

// prune forgets the clients that have neither a recent error nor a recent move. t.mu is held.
func (t *Table) prune(now time.Time) {
	t.prunedAt = now
	for name, value := range t.clients.Range {
		c := value.(*client)
		if c.mayMove(now) && !slices.ContainsFunc(*c.kinds.Load(), func(e *entry) bool { return now.Before(e.expiry) }) {
			t.clients.Delete(name)
			t.size--
		}
	}
}
