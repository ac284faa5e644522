package health

import (
	"slices"
	"time"
)

// siblings summarizes the other targets in a target's group.
type siblings struct {
	usable    bool            // at least one is usable, and not just as a last resort
	responses []probeResponse // one for each sibling that responded to its latest probe
}

// probeResponse describes a target's response to its latest probe.
type probeResponse struct {
	server       string // the same for all routes to one server
	started      time.Time
	kind         ResultKind // Pass, NotReady or Credential
	checks       []string
	fast         bool      // the probe passed within a quarter of the timeout
	ready        bool      // it passed with 2xx, and not with a status that hides readiness
	readySince   time.Time // start of the current series of such probes, which a timeout ends even if it is excused
	servingSince time.Time // since when the target is READY, or DEGRADED but responding; else zero
}

// anyPasses reports whether a sibling has passed all the given checks in a probe that started at or
// after since. If none has, the failure may be cluster-wide: without etcd, every server fails /readyz
// and /livez but still serves cached reads. Two NotReady responses are only compared if both name
// their failed checks.
func (others siblings) anyPasses(checks []string, since time.Time) bool {
	return slices.ContainsFunc(others.responses, func(p probeResponse) bool {
		if p.started.Before(since) {
			return false
		}
		switch p.kind {
		case Pass:
			return true
		case NotReady:
			return len(p.checks) > 0 && len(checks) > 0 && len(intersect(p.checks, checks)) == 0
		}
		return false
	})
}

func intersect(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return !slices.Contains(b, s) })
}

// anyResponded reports whether a sibling has responded to a probe that started at or after since, and
// was already serving at servingBy.
func (others siblings) anyResponded(since, servingBy time.Time) bool {
	return slices.ContainsFunc(others.responses, func(p probeResponse) bool {
		return !p.servingSince.IsZero() && !p.started.Before(since) && !p.servingSince.After(servingBy)
	})
}

// siblingsOf summarizes all targets except self.
func (g *Group) siblingsOf(self *worker) siblings {
	var others siblings
	for _, w := range g.active() {
		if w == self {
			continue
		}
		p := w.reported.Load()
		if p.status.State.usable() && !p.lastResort {
			others.usable = true
		}
		if p.lastResponse.kind != Unprobed {
			others.responses = append(others.responses, p.lastResponse)
		}
	}
	return others
}

// probeSiblings probes all targets except self, to get recent results to compare with.
func (g *Group) probeSiblings(self *worker) {
	if self.onStandby() {
		return
	}
	for _, w := range g.active() {
		if w != self {
			w.probeNow()
		}
	}
}

// active returns the targets that are not on standby. The caller must not modify the result.
func (g *Group) active() []*worker {
	all := g.targetSet.Load().list
	if !slices.ContainsFunc(all, (*worker).onStandby) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), (*worker).onStandby)
}

func (w *worker) onStandby() bool {
	standby := w.group.options.Standby
	return standby != nil && standby(w.target.ID)
}
