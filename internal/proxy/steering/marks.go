package steering

import (
	"maps"
	"slices"
	"time"
)

// One success elsewhere is enough to move a client, but not to blame a server: a webhook that is being
// installed fails once wherever it is called. So a server is marked as failing only on repeated evidence, and
// only while no other server has failed the same kind of request. A mark has no effect on requests.

// movesToMark is how many clients have to leave a server, one after the other, before it is marked.
const movesToMark = 3

// Failing describes a kind of request that one server fails, and another serves.
type Failing struct {
	Kind    string
	Code    int
	Message string
	Until   time.Time // when the mark expires
}

type failingMark struct {
	kind  Kind
	err   ServerError
	until time.Time
}

// move records that a client has left an upstream.
type move struct {
	client, upstream string
	kind             Kind
	at               time.Time
}

// FailingAt returns the mark of an upstream, if it has one.
func (t *Table) FailingAt(upstream string) (f Failing, ok bool) {
	t.mu.Lock()
	mark := t.marks[upstream]
	t.mu.Unlock()
	if !time.Now().Before(mark.until) {
		return f, false
	}
	return Failing{mark.kind.String(), mark.err.Code, mark.err.Message, mark.until}, true
}

// EndFailing removes the mark of an upstream that was repaired.
func (t *Table) EndFailing(upstream string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.marks, upstream)
}

// weighEvidence may mark a server after a client's rescue or move. t.mu is held.
func (t *Table) weighEvidence(client string, e *kindEntry, moved bool, now time.Time) {
	upstream, rescued := e.failed[0], e.rescues >= rescuesToMove
	if !moved && !rescued || t.failedElsewhere(e.kind, upstream, now) {
		return
	}
	if moved && t.addMove(move{client, upstream, e.kind, now}, e.lastErrorAt) >= movesToMark || rescued {
		t.mark(upstream, e.kind, e.lastError, now)
	}
}

// BreakerOpened may mark a server whose breaker has opened after a rescue. Its clients now leave it, perhaps
// before one of them has had enough rescues of one kind, so all rescues from that server count.
func (t *Table) BreakerOpened(upstream string, kind Kind, e ServerError, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	rescues := 0
	for _, c := range t.clients.Range {
		for _, seen := range *c.(*clientHistory).kinds.Load() {
			if !seen.expired(now) && slices.Contains(seen.failed, upstream) {
				rescues += seen.rescues
			}
		}
	}
	if rescues >= rescuesToMove && !t.failedElsewhere(kind, upstream, now) {
		t.mark(upstream, kind.clone(), e, now)
	}
}

// failedElsewhere reports whether another server has recently failed a kind, for any client.
func (t *Table) failedElsewhere(kind Kind, upstream string, now time.Time) bool {
	for _, c := range t.clients.Range {
		if seen := c.(*clientHistory).find(kind, now); seen != nil {
			for id, at := range seen.errorTimes {
				if id != upstream && now.Sub(at) < errorMemory {
					return true
				}
			}
		}
	}
	return false
}

// mark replaces an upstream's mark. t.mu is held.
func (t *Table) mark(upstream string, kind Kind, e ServerError, now time.Time) {
	if t.marks == nil {
		t.marks = map[string]failingMark{}
	}
	maps.DeleteFunc(t.marks, func(_ string, m failingMark) bool { return !now.Before(m.until) })
	t.marks[upstream] = failingMark{kind, e, now.Add(errorMemory)}
}

// addMove records a move, and returns how many clients have recently left its upstream for its kind. It ignores
// a move whose error came before such a move, because one outage of all servers could explain both. t.mu is held.
func (t *Table) addMove(m move, errorAt time.Time) (clients int) {
	t.moves = slices.DeleteFunc(t.moves, func(old move) bool {
		return old.client == m.client || m.at.Sub(old.at) >= errorMemory
	})
	for _, old := range t.moves {
		if old.upstream == m.upstream && old.kind == m.kind {
			if !errorAt.After(old.at) {
				return 0
			}
			clients++
		}
	}
	t.moves = append(t.moves, m)
	return clients + 1
}

// withdrawMarks drops the evidence against other servers for a kind that an upstream has just failed. t.mu is held.
func (t *Table) withdrawMarks(kind Kind, upstream string) {
	maps.DeleteFunc(t.marks, func(id string, m failingMark) bool { return m.kind == kind && id != upstream })
	t.moves = slices.DeleteFunc(t.moves, func(m move) bool { return m.kind == kind && m.upstream != upstream })
}
