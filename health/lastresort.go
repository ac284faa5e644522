package health

import (
	"slices"
	"time"
)

// A server that accepts connections but does not answer in time may hang. It may
// also be as slow as all the others, on an overloaded machine or with an overloaded
// etcd, and answer a little later. So silence takes a server out of use only if
// another one answers meanwhile; if none does, it is a last resort.

// lastResortSuffix ends the reason of a last resort.
const lastResortSuffix = "; no other API server is better"

func (m *machine) countSilence(kind ResultKind, started time.Time) {
	switch kind {
	case Timeout, ConnectTimeout:
		if !m.late() {
			m.lateSince = started
		}
		if m.silences++; kind == ConnectTimeout {
			m.silences = 0
		}
	case Reset: // an overloaded server does that, too
	default:
		m.silences, m.lateSince = 0, time.Time{}
	}
}

// late reports whether the latest samples timed out.
func (m *machine) late() bool { return !m.lateSince.IsZero() }

// slow reports whether the target is in use as a last resort only.
func (m *machine) slow() bool {
	return m.state.usable() && m.failures >= m.config.UnhealthyThreshold
}

// LastResort reports whether a target fails its probes without an answer, and stays in use only
// because no other one is better.
func (g *Group) LastResort(id string) bool {
	w := g.targetSet.Load().byID[id]
	return w != nil && w.published.Load().slow
}

// keptAsLastResort reports whether a target that has failed often enough for DOWN stays in use,
// or comes back. A target that is DOWN for another reason comes back only after as many
// silent samples: it may be starting.
func (m *machine) keptAsLastResort(kind ResultKind, started, now time.Time, v view) bool {
	switch {
	case kind != Timeout || !m.trusted:
		return false
	case m.state == Down:
		return m.silences >= m.config.UnhealthyThreshold && !v.answersSince(m.lateSince, now)
	}
	// When all recover together, one target is the first. The others are DOWN only if a
	// probe that began later times out, too.
	return !v.answersSince(m.lateSince, started)
}

// answersSince reports whether another target has answered a probe that began after
// late, and was in use by then.
func (v view) answersSince(late, then time.Time) bool {
	return slices.ContainsFunc(v.peers, func(p answer) bool {
		return !p.inUse.IsZero() && !p.started.Before(late) && !p.inUse.After(then)
	})
}

// reportSilence calls OnSilence for a target that does not answer while another target does,
// so that waiting requests move.
func (w *watcher) reportSilence(now time.Time) {
	m := &w.machine
	if w.group.options.OnSilence != nil && m.late() && m.state.usable() && !w.passing(now) && w.group.view(w).answersSince(m.lateSince, now) {
		w.group.options.OnSilence(w.target.ID)
	}
}

// wakeLate has the targets that do not answer compare themselves with one that has
// just answered.
func (g *Group) wakeLate(answered *watcher) {
	for _, w := range g.targetSet.Load().list {
		if w != answered && w.published.Load().late {
			signal(w.wake)
		}
	}
}
