package health

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

const (
	// silenceLead is how long a server is assumed to have been silent before the first probe
	// that timed out: the default interval between probes, with the most jitter.
	silenceLead = 2400 * time.Millisecond
	// promptAnswer is how long a probe may take and still show that the server is not pausing.
	promptAnswer = time.Second
)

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
	e := silence.Evidence{AnsweringSince: w.answeringSince, LastProbe: w.status.LastProbe}
	if w.machine.late() {
		e.SilentSince = w.machine.lateSince.Add(-silenceLead)
		if w.heard.After(e.SilentSince) {
			e.SilentSince = w.heard
		}
	}
	return e
}

// stranded reports whether the target is DOWN in a way that leaves its open connections hanging.
// A server that has closed its port still finishes its requests, and open connections need no DNS.
func (m *machine) stranded() bool {
	switch {
	case m.state != Down, m.cause == Unprobed, m.cause == Refused, m.cause == Unresolved:
		return false
	case m.cause == NotReady:
		return m.passes == 0
	}
	return m.failures > 0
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
