package health

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// This file has what a target's probes show about its silence. judge.go draws the conclusions.

const (
	// lastResortSuffix ends the reason of a last resort.
	lastResortSuffix = "; no other API server is better"
	// silenceLead is how long a server is assumed to have been silent before the first probe
	// that timed out: the default interval between probes, with the most jitter.
	silenceLead = 2400 * time.Millisecond
	// promptAnswer is how long a probe may take and still show that the server is not pausing.
	promptAnswer = time.Second
)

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

// stranded reports whether the target is DOWN in a way that leaves its open connections hanging.
// A server that has closed its port still finishes its requests, and open connections need neither
// DNS nor a new proof.
func (m *machine) stranded() bool {
	switch {
	case m.state != Down, m.cause == Unprobed, m.cause == Refused, m.cause == Unresolved, m.cause == Unproved:
		return false
	case m.cause == NotReady:
		return m.passes == 0
	}
	return m.failures > 0
}

// answersSince reports whether another target has answered a probe that began after
// late, and was in use by then.
func (v view) answersSince(late, then time.Time) bool {
	return slices.ContainsFunc(v.peers, func(p answer) bool {
		return !p.inUse.IsZero() && !p.started.Before(late) && !p.inUse.After(then)
	})
}

// LastResort reports whether a target fails its probes without an answer, and stays in use only
// because no other one is better.
func (g *Group) LastResort(id string) bool {
	w := g.targetSet.Load().byID[id]
	return w != nil && w.published.Load().slow
}

// Contact returns when a target's probe under way began, and when a request last passed there,
// to a tenth of a second. Each is zero if there is none. They show silence before a probe's
// timeout does.
func (g *Group) Contact(id string) (probing, passed time.Time) {
	if w := g.targetSet.Load().byID[id]; w != nil {
		if at := w.probing.Load(); at != nil {
			probing = *at
		}
		if at := w.lastPass.Load(); at != 0 {
			passed = time.Unix(0, at)
		}
	}
	return probing, passed
}

// Evidence returns what the probes know about a target, for the decision how long to wait for
// it. It never blocks.
func (g *Group) Evidence(id string) silence.Evidence {
	var e silence.Evidence
	targets := g.targetSet.Load()
	self := targets.byID[id]
	if self != nil {
		e = self.published.Load().evidence
		if passed := time.Unix(0, self.lastPass.Load()); !e.SilentSince.IsZero() && passed.After(e.SilentSince) {
			e.SilentSince = passed
		}
	}
	e.Prompt = g.config.Load().Timeout / 4
	e.Alternative = slices.ContainsFunc(targets.list, func(w *watcher) bool {
		return w != self && w.published.Load().status.State == Ready
	})
	return e
}

// noteContact records what a probe shows about the server's process.
func (w *watcher) noteContact(r Result, now time.Time) {
	if !r.Kind.late() || r.handshaken {
		w.heard = now
	}
	switch {
	case r.Kind != Pass && r.Kind != NotReady && r.Kind != ShuttingDown && r.Kind != Credential:
		w.answeringSince = time.Time{}
	case w.answeringSince.IsZero() || now.Sub(w.started) > promptAnswer:
		w.answeringSince = now
	}
}

func (w *watcher) evidence() silence.Evidence {
	e := silence.Evidence{AnsweringSince: w.answeringSince, LastProbe: w.status.LastProbe, Down: w.machine.state == Down, Setup: w.setup}
	if w.machine.late() {
		e.SilentSince = w.machine.lateSince.Add(-silenceLead)
		if w.heard.After(e.SilentSince) {
			e.SilentSince = w.heard
		}
	}
	return e
}
