package forward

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

// requestKind is a class of requests that a server probably fails alike. It has either a path or the other
// fields. Each pod's logs and sessions are kinds of their own, because they depend on its node.
type requestKind struct {
	verb, group, version, resource, subresource, namespace string
	path                                                   string
}

func (r *Request) requestKind() requestKind {
	t := &r.Target
	if !t.IsResource || t.ReachesBeyond() {
		return requestKind{path: r.Path}
	}
	return requestKind{t.Verb, t.Group, t.Version, t.Resource, t.Subresource, t.Namespace, ""}
}

// clone returns a kind that shares no memory with its request's headers.
func (k requestKind) clone() requestKind {
	for _, s := range []*string{&k.verb, &k.group, &k.version, &k.resource, &k.subresource, &k.namespace, &k.path} {
		*s = strings.Clone(*s)
	}
	return k
}

// String returns the path, or a form such as "patch deployments.apps/scale in namespace web".
func (k requestKind) String() string {
	if k.path != "" {
		return message.OneLine(k.path)
	}
	text := k.verb + " " + path.Join(strings.TrimSuffix(k.resource+"."+k.group, "."), k.subresource)
	if k.namespace != "" {
		text += " in namespace " + k.namespace
	}
	return message.OneLine(text)
}

// comparisonTable owns what a cluster remembers of errors and their comparison. The zero value is ready to
// use, and safe for concurrent use. Only changes take the lock.
type comparisonTable struct {
	clients sync.Map // *clientHistory by [Account.Key]

	mu       sync.Mutex // serialises the changes of clients, and guards the rest
	size     int        // of clients
	prunedAt time.Time
	moves    []move                 // the evidence for a mark
	marks    map[string]failingMark // by upstream
}

type clientHistory struct {
	kinds   atomic.Pointer[[]*kindEntry] // never nil; the least recently changed first
	movedAt time.Time                    // guarded by comparisonTable.mu
}

// kindEntry does not change once it is in the table.
type kindEntry struct {
	kind requestKind
	kindHistory
}

func (e *kindEntry) expired(now time.Time) bool { return now.Sub(e.lastErrorAt) >= errorMemory }

// evictable reports whether a new kind may take the entry's place in a full table. That lets a client go on
// reading the logs of further pods, but not compare any number of paths that fail everywhere.
func (e *kindEntry) evictable(now time.Time) bool {
	return len(e.errorTimes) == 1 && !e.moved && (e.rescues > 0 || now.Sub(e.lastErrorAt) >= comparisonPause)
}

// lookup returns the history of a request's client and kind, and the history that suggests that the request will
// need a rescue. For a new pod's log, that may be another pod's. Both may be nil. It neither locks nor allocates.
func (t *comparisonTable) lookup(r *Request) (known, rescued *kindEntry) {
	found, ok := t.clients.Load(r.Account.Key)
	if !ok {
		return nil, nil
	}
	c, now := found.(*clientHistory), time.Now()
	known = c.find(r.requestKind(), now)
	newLog := known == nil && r.Target.Subresource == "log"
	for _, e := range *c.kinds.Load() {
		if e.rescues > 0 && !e.expired(now) && (e == known || newLog && strings.HasSuffix(e.kind.path, "/log")) {
			rescued = e
		}
	}
	return known, rescued
}

func (c *clientHistory) find(kind requestKind, now time.Time) *kindEntry {
	for _, e := range *c.kinds.Load() {
		if e.kind == kind && !e.expired(now) {
			return e
		}
	}
	return nil
}

// apply runs [decideComparison] on the history of a client's kind, and stores the result. If there is no room
// for a new kind, nothing follows the event.
func (t *comparisonTable) apply(key string, kind requestKind, in comparisonInput) (comparisonActions, kindHistory) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if in.event == eventError {
		t.withdrawMarks(kind, in.upstream)
	}
	c := t.client(key, in.now)
	if c == nil {
		return comparisonActions{}, kindHistory{}
	}
	old := c.find(kind, in.now)
	kinds := slices.DeleteFunc(slices.Clone(*c.kinds.Load()), func(e *kindEntry) bool {
		return e == old || e.expired(in.now)
	})
	evictable := func(e *kindEntry) bool { return e.evictable(in.now) }
	if i := slices.IndexFunc(kinds, evictable); len(kinds) == maxKinds && i >= 0 {
		kinds = slices.Delete(kinds, i, i+1)
	}
	if old == nil {
		if in.event != eventError || len(kinds) == maxKinds {
			return comparisonActions{}, kindHistory{}
		}
		old = &kindEntry{kind: kind.clone()}
	}
	in.mayMove = c.mayMove(in.now)
	do, history := decideComparison(in, old.kindHistory)
	entry := &kindEntry{old.kind, history}
	c.kinds.Store(new(append(kinds, entry)))
	if do.move {
		c.movedAt = in.now
	}
	if do.move || do.rescued {
		t.weighEvidence(key, entry, do.move, in.now)
	}
	return do, history
}

func (c *clientHistory) mayMove(now time.Time) bool { return now.Sub(c.movedAt) >= moveInterval }

// allowMove reports whether a client may move now for another reason than an event, and counts that move.
func (t *comparisonTable) allowMove(key string, now time.Time) bool {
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
func (t *comparisonTable) client(key string, now time.Time) *clientHistory {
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
func (t *comparisonTable) prune(now time.Time) {
	t.prunedAt = now
	for key, value := range t.clients.Range {
		c := value.(*clientHistory)
		if c.mayMove(now) && !slices.ContainsFunc(*c.kinds.Load(), func(e *kindEntry) bool { return !e.expired(now) }) {
			t.clients.Delete(key)
			t.size--
		}
	}
}
