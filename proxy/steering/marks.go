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
	Kind Kind
	ServerError
	Until time.Time // when the mark expires
}

type mark struct {
	Failing
	scope Scope // only a success in it ends the mark
}

// move records that a client has left an upstream.
type move struct {
	Request
	upstream string
	at       time.Time
}

// FailingAt returns the mark of an upstream, if it has one.
func (t *Table) FailingAt(upstream string) (f Failing, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f = t.marks[upstream].Failing
	return f, time.Now().Before(f.Until)
}

// considerMark may mark a server after a rescue or a move, by a request for a path. It returns
// [Actions.ManyLeft]. t.mu is held.
func (t *Table) considerMark(r Request, path string, do Actions, rescues int, now time.Time) (manyLeft bool) {
	rescued := do.Rescued && rescues >= rescuesToConfirm
	moved := do.Move && do.refutedBy(path)
	if !moved && !rescued {
		return false
	}
	if t.failedElsewhere(r.Kind, do.Upstream, now) {
		return false
	}
	moves := 0
	if moved {
		moves = t.addMove(move{Request{r.Client, r.Kind.clone(), do.Scope}, do.Upstream, now}, do.at)
	}
	if moves >= movesToMark || rescued {
		t.mark(do.Upstream, r, do.Err, now)
	}
	return moves >= movesToMark
}

// BreakerOpened may mark a server whose breaker has opened after a rescue. Its clients now leave it, perhaps
// before one of them has had enough rescues of one kind, so all rescues from that server count. It
// reports whether it has marked the server.
func (t *Table) BreakerOpened(r Request, upstream string, e ServerError) (marked bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.failedElsewhere(r.Kind, upstream, now) {
		return false
	}
	rescues := 0
	for _, c := range t.clients.Range {
		for _, seen := range *c.(*client).kinds.Load() {
			if now.Sub(seen.errorAt[upstream]) < errorMemory {
				rescues += seen.rescuesAt(upstream)
			}
		}
	}
	if rescues < rescuesToConfirm {
		return false
	}
	t.mark(upstream, r, e, now)
	return true
}

// rescuesAt returns the most consecutive rescues from an upstream, in all scopes or within one.
func (h *history) rescuesAt(upstream string) int {
	rescues := h.verdicts[upstream].rescues
	for _, f := range h.failures {
		if f.Upstream == upstream {
			rescues = max(rescues, f.rescues)
		}
	}
	return rescues
}

// KeepMark makes an upstream's mark, if it has one, last at least for a period from now.
func (t *Table) KeepMark(upstream string, period time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if m := t.marks[upstream]; now.Before(m.Until) {
		m.Until = now.Add(max(period, m.Until.Sub(now)))
		t.marks[upstream] = m
	}
}

// failedElsewhere reports whether another server has recently failed a kind, for any client.
func (t *Table) failedElsewhere(kind Kind, upstream string, now time.Time) bool {
	for _, c := range t.clients.Range {
		if seen := c.(*client).find(kind, now); seen != nil {
			for id, at := range seen.errorAt {
				if id != upstream && now.Sub(at) < errorMemory {
					return true
				}
			}
		}
	}
	return false
}

// mark replaces an upstream's mark, but does not shorten it. t.mu is held.
func (t *Table) mark(upstream string, r Request, e ServerError, now time.Time) {
	if t.marks == nil {
		t.marks = map[string]mark{}
	}
	maps.DeleteFunc(t.marks, func(_ string, m mark) bool { return !now.Before(m.Until) })
	period := max(errorMemory, t.marks[upstream].Until.Sub(now))
	t.marks[upstream] = mark{Failing{r.Kind.clone(), e, now.Add(period)}, r.Scope.clone()}
}

// addMove records a move, and returns how many clients have recently left its upstream for its kind and scope.
// It ignores a move whose error came before such a move, because one outage of all servers could explain both.
// t.mu is held.
func (t *Table) addMove(m move, errorAt time.Time) (clients int) {
	t.moves = slices.DeleteFunc(t.moves, func(old move) bool {
		return old.Client == m.Client || m.at.Sub(old.at) >= errorMemory
	})
	for _, old := range t.moves {
		if old.upstream == m.upstream && old.Kind == m.Kind && old.Scope == m.Scope {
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
	maps.DeleteFunc(t.marks, func(id string, m mark) bool { return m.Kind == kind && id != upstream })
	t.moves = slices.DeleteFunc(t.moves, func(m move) bool { return m.Kind == kind && m.upstream != upstream })
}
