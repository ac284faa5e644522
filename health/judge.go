package health

import (
	"maps"
	"slices"
	"time"
)

// judge decides which of a group's servers are silent. It belongs to the loop of [Group.Run].
// Package silence decides the same for a single connection.
//
// A server that leaves a probe or a request unanswered may hang. It may also be as slow as all the
// others, and answer a little later. So there is one rule: a server is silent if it owes an answer,
// answers no other request, and another server has been heard meanwhile. It then loses
//
//   - its reads and watches at once, and is SUSPECT (OnSilence);
//   - everything else when it is DOWN, after UnhealthyThreshold failures (OnReplaced).
//
// While no other server is heard, it stays in use as a last resort.
type judge struct {
	group *Group
	// replaced has the start of the DOWN period for which a target was last reported to OnReplaced.
	replaced map[*watcher]time.Time
	// prompted has when a waiting request last caused a probe, by target. No entry is much older
	// than promptAgain.
	prompted map[string]time.Time
}

// unanswered is what a server owes. The zero value means nothing.
type unanswered struct {
	// since is when the answer became late. Only probes that begin later show that another server
	// does better.
	since time.Time
	// An answer to a request or a probe after this time shows that the server is alive.
	excusedAfter time.Time
	// timedOut is false while a probe has used only half of its time.
	timedOut bool
}

const (
	// A server is probed when a request has waited for waitedLong. Nearly all responses take less,
	// and a probe costs little.
	waitedLong  = 250 * time.Millisecond
	waitingTick = 100 * time.Millisecond
	// promptAgain is the least time between two such probes of one server. A request can be slow for
	// good reasons, such as a webhook or a log without output, and must not cause a flood of probes.
	promptAgain = 2 * time.Second
)

// probeWaiting finds servers that stop answering between two probes.
func (j *judge) probeWaiting(now time.Time) {
	maps.DeleteFunc(j.prompted, func(_ string, at time.Time) bool { return now.Sub(at) >= promptAgain })
	for _, id := range j.group.options.Waiting(waitedLong) {
		if _, recently := j.prompted[id]; !recently {
			j.prompted[id] = now
			j.group.ProbeNow(id)
		}
	}
}

// decide applies the rule to every target.
func (j *judge) decide(now time.Time) {
	g, targets := j.group, j.group.targetSet.Load()
	maps.DeleteFunc(j.replaced, func(w *watcher, _ time.Time) bool { return targets.byID[w.target.ID] != w })
	for _, w := range targets.list {
		switch p := w.reported.Load(); {
		case p.stranded:
			// The server must also have failed since the other was in use. So nothing is ended when
			// all servers disappear and return together.
			if !j.replaced[w].Equal(p.status.Since) && g.view(w).answersSince(p.failingSince, p.lastFailure) {
				j.replaced[w] = p.status.Since
				report(g.options.OnReplaced, w)
			}
		case !p.status.State.usable() || !w.isSilent(p.owes, now):
		case p.status.State == Ready:
			w.suspect() // first, so that the requests do not come back; that wakes the judge again
		default:
			report(g.options.OnSilence, w)
		}
	}
}

func report(to func(id string), w *watcher) {
	if to != nil {
		to(w.target.ID)
	}
}

// isSilent is the rule. Before a timeout, all servers may just be slow. Then only a prompt answer
// counts, and none that the same server gives by another route.
func (w *watcher) isSilent(owes unanswered, now time.Time) bool {
	switch {
	case owes.since.IsZero(), max(w.lastPass.Load(), w.probePassed.Load()) > owes.excusedAfter.UnixNano():
		return false
	case owes.timedOut:
		return !w.passing(now) && w.group.view(w).answersSince(owes.since, now)
	}
	others := w.group.view(w)
	others.peers = slices.DeleteFunc(others.peers, func(a answer) bool { return !a.prompt || a.server == w.target.server() })
	return others.answersSince(owes.since, now)
}

// owes returns what the target has left unanswered. It runs on the target's goroutine.
func (w *watcher) owes() unanswered {
	if m := &w.machine; m.late() {
		since := m.lateSince
		if m.timedOut.Equal(w.unserved.latest) && w.unserved.first.Before(since) {
			since = w.unserved.first // the request is still unanswered, although probes have passed
		}
		return unanswered{since: since, excusedAfter: m.timedOut, timedOut: true}
	}
	return unanswered{since: w.overdue, excusedAfter: w.started}
}

// noteOverdue is called at half of a probe's timeout. It has no effect at a server that is always
// slow.
func (w *watcher) noteOverdue(now time.Time) {
	if w.answer.prompt && max(w.probePassed.Load(), w.lastPass.Load()) < w.started.UnixNano() {
		w.overdue = now
		w.settle()
		w.group.wakeOthers(w)
	}
}
