package steering

import (
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// maxKinds is how many kinds of failed requests are remembered for one client.
	maxKinds = 32
	// maxComparedClients is how many clients with such requests are remembered for one cluster.
	maxComparedClients = 4096
)

// Kind is a class of requests that a server probably fails alike. It has either a path or the other
// fields. Each pod's logs and sessions are kinds of their own, because they depend on its node.
type Kind struct {
	Verb, Group, Version, Resource, Subresource, Namespace string
	Path                                                   string
}

// clone returns a kind that shares no memory with its request's headers.
func (k Kind) clone() Kind {
	for _, s := range []*string{&k.Verb, &k.Group, &k.Version, &k.Resource, &k.Subresource, &k.Namespace, &k.Path} {
		*s = strings.Clone(*s)
	}
	return k
}

// String returns the path, or a form such as "patch deployments.apps/scale in namespace web".
func (k Kind) String() string {
	if k.Path != "" {
		return message.OneLine(k.Path)
	}
	text := k.Verb + " " + path.Join(strings.TrimSuffix(k.Resource+"."+k.Group, "."), k.Subresource)
	if k.Namespace != "" {
		text += " in namespace " + k.Namespace
	}
	return message.OneLine(text)
}

// Table owns what a cluster remembers of errors and their comparison. The zero value is ready to
// use, and safe for concurrent use. Only changes take the lock.
type Table struct {
	clients sync.Map // *clientHistory by [Account.Key]

	mu       sync.Mutex // serialises the changes of clients, and guards the rest
	size     int        // of clients
	prunedAt time.Time
	moves    []move                 // the evidence for a mark
	marks    map[string]failingMark // by upstream
}

type clientHistory struct {
	kinds   atomic.Pointer[[]*kindEntry] // never nil; the least recently changed first
	movedAt time.Time                    // guarded by Table.mu
}

// kindEntry does not change once it is in the table.
type kindEntry struct {
	kind Kind
	kindHistory
}

func (e *kindEntry) expired(now time.Time) bool { return now.Sub(e.lastErrorAt) >= errorMemory }

// evictable reports whether a new kind may take the entry's place in a full table. That lets a client go on
// reading the logs of further pods, but not compare any number of paths that fail everywhere.
func (e *kindEntry) evictable(now time.Time) bool {
	return len(e.errorTimes) == 1 && !e.moved && (e.rescues > 0 || now.Sub(e.lastErrorAt) >= comparisonPause)
}

// Advice lists the upstreams that have failed a client's kind of request.
type Advice struct {
	Failed  []string // all of them
	Steered []string // those from which requests are steered away
	Rescued []string // those at which a read will probably need a rescue
}

// Lookup returns the advice for a request. It neither locks nor allocates.
func (t *Table) Lookup(client string, kind Kind) (a Advice) {
	found, ok := t.clients.Load(client)
	if !ok {
		return a
	}
	c, now := found.(*clientHistory), time.Now()
	known := c.find(kind, now)
	if known != nil {
		if a.Failed = known.failed; known.steer {
			a.Steered = known.failed
		}
	}
	newLog := known == nil && strings.HasSuffix(kind.Path, "/log")
	for _, e := range *c.kinds.Load() {
		if e.rescues > 0 && !e.expired(now) && (e == known || newLog && strings.HasSuffix(e.kind.Path, "/log")) {
			a.Rescued = e.failed
		}
	}
	return a
}

func (c *clientHistory) find(kind Kind, now time.Time) *kindEntry {
	for _, e := range *c.kinds.Load() {
		if e.kind == kind && !e.expired(now) {
			return e
		}
	}
	return nil
}

// Apply runs [decideComparison] on the history of a client's kind, and stores the result. If there is no room
// for a new kind, nothing follows the event.
func (t *Table) Apply(key string, kind Kind, in Input) Actions {
	t.mu.Lock()
	defer t.mu.Unlock()
	if in.Event == EventError {
		t.withdrawMarks(kind, in.Upstream)
	}
	c := t.client(key, in.Now)
	if c == nil {
		return Actions{}
	}
	old := c.find(kind, in.Now)
	kinds := slices.DeleteFunc(slices.Clone(*c.kinds.Load()), func(e *kindEntry) bool {
		return e == old || e.expired(in.Now)
	})
	evictable := func(e *kindEntry) bool { return e.evictable(in.Now) }
	if i := slices.IndexFunc(kinds, evictable); len(kinds) == maxKinds && i >= 0 {
		kinds = slices.Delete(kinds, i, i+1)
	}
	if old == nil {
		if in.Event != EventError || len(kinds) == maxKinds {
			return Actions{}
		}
		old = &kindEntry{kind: kind.clone()}
	}
	in.mayMove = c.mayMove(in.Now)
	do, history := decideComparison(in, old.kindHistory)
	entry := &kindEntry{old.kind, history}
	c.kinds.Store(new(append(kinds, entry)))
	if do.Move {
		c.movedAt = in.Now
	}
	if do.Move || do.Rescued {
		t.weighEvidence(key, entry, do.Move, in.Now)
	}
	do.Failed, do.Err = history.failed, history.lastError
	return do
}

func (c *clientHistory) mayMove(now time.Time) bool { return now.Sub(c.movedAt) >= moveInterval }

// AllowMove reports whether a client may move now for another reason than an event, and counts that move.
func (t *Table) AllowMove(key string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.client(key, now)
	if c == nil || !c.mayMove(now) {
		return false
	}
	c.movedAt = now
	return true
}

// client returns a client's history, which may be new. It returns nil if the table is full. t.mu is held.
func (t *Table) client(key string, now time.Time) *clientHistory {
	if now.Sub(t.prunedAt) >= moveInterval {
		t.prune(now)
	}
	if c, ok := t.clients.Load(key); ok {
		return c.(*clientHistory)
	}
	if t.size == maxComparedClients {
		return nil
	}
	c := new(clientHistory)
	c.kinds.Store(new([]*kindEntry))
	t.clients.Store(key, c)
	t.size++
	return c
}

// prune forgets the clients that have neither a recent error nor a recent move. t.mu is held.
func (t *Table) prune(now time.Time) {
	t.prunedAt = now
	for key, value := range t.clients.Range {
		c := value.(*clientHistory)
		if c.mayMove(now) && !slices.ContainsFunc(*c.kinds.Load(), func(e *kindEntry) bool { return !e.expired(now) }) {
			t.clients.Delete(key)
			t.size--
		}
	}
}
