package health

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// This file decides that a server does not answer. Package silence decides the same for a single
// connection.
//
// A server is silent from the start of the first probe or request that it has left unanswered. It
// may hang. It may also be as slow as all the others, and answer a little later. So silence has an
// effect only once another server has answered in the meantime:
//
//   - The server is SUSPECT, and reads and watches leave it (OnSilence). That happens when a probe
//     or a request has timed out, or at half of the probe's timeout if the server was prompt before.
//   - After UnhealthyThreshold failures the server is DOWN, and all else is ended (OnReplaced).
//
// While no other server answers, a silent server stays in use as a last resort.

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

// unanswered reports whether the target has passed neither the probe under way nor a request since
// that probe began.
func (w *watcher) unanswered() bool {
	return w.inFlight && max(w.probePassed.Load(), w.lastPass.Load()) < w.started.UnixNano()
}

// noteOverdue is called at half of a probe's timeout. It has no effect at a server that is always
// slow.
func (w *watcher) noteOverdue(now time.Time) {
	if w.answer.prompt && w.unanswered() {
		w.overdue = now
		w.publish()
		w.group.wakeOthers(w)
	}
}

// reportSilence calls OnSilence for a target that does not answer while another target does. Before
// the probe's timeout, only a prompt answer counts, because all servers may be slow.
func (w *watcher) reportSilence(now time.Time) {
	m, others := &w.machine, w.group.view(w)
	promptSince := func(p answer) bool { return p.prompt && !p.inUse.IsZero() && !p.started.Before(w.overdue) }
	switch {
	case !m.state.usable():
		return
	case m.late() && !w.passing(now) && w.lastPass.Load() <= m.timedOut.UnixNano() && others.answersSince(m.lateSince, now):
	case !w.overdue.IsZero() && w.unanswered() && slices.ContainsFunc(others.peers, promptSince):
		if m.passes = 0; m.state == Ready {
			m.become(Suspect, Timeout, "no answer to "+m.config.Path+" in time", now)
			w.settle()
		}
	default:
		return
	}
	if w.group.options.OnSilence != nil {
		w.group.options.OnSilence(w.target.ID)
	}
}

// reportReplacement calls OnReplaced for a stranded target once another target has proved to be
// better: it has answered since this one began to fail, and this one has failed since the other
// was in use. So nothing is ended when all servers disappear and return together.
func (w *watcher) reportReplacement(justDown bool) {
	m := &w.machine
	w.replaced = w.replaced && m.state == Down
	switch {
	case w.replaced || !m.stranded():
	case w.group.view(w).answersSince(m.failingSince, m.lastFailure):
		w.replaced = true
		if w.group.options.OnReplaced != nil {
			w.group.options.OnReplaced(w.target.ID)
		}
	case justDown:
		w.group.wakeOthers(w)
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
