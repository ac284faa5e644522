//go:build slow

package sim

import (
	"cmp"
	"slices"
	"testing"
	"time"
)

// etcdHangs is a fault that no generated plan has.
const etcdHangs faultKind = "the list with which kuberelay asks for the current resource version hangs"

// sharedRun is what has become of some calls through a shared listener.
type sharedRun struct {
	outcomes []outcome
	seen     []sighting
}

// runShared makes calls, which are in the order of their times, over a link of 1 Mbit/s.
func runShared(t *testing.T, secondToken string, calls ...call) (r sharedRun) {
	t.Helper()
	withProxy(t, quietPlan(1, func(p *plan) {
		p.command, p.secondToken, p.linkRate, p.calls = "serve", secondToken, 125_000, calls
		p.faults = []fault{{kind: etcdHangs, to: forever}}
		p.fewRights = true // without discovery, both clients have the same upstream
		for at := time.Second / 3; at < planLength; at += 3 * time.Second {
			p.events = append(p.events, at)
		}
	}), func(c caller) {
		r.outcomes = c.makeCalls()
		r.seen = c.sightings(func(sighting) bool { return true })
	})
	return r
}

// links returns the connections of some calls, in the order of their first use.
func (r sharedRun) links(calls ...int) (used []*link) {
	for _, s := range r.seen {
		if slices.Contains(calls, s.call) && !slices.Contains(used, s.link) {
			used = append(used, s.link)
		}
	}
	return used
}

// A load balancer chooses a backend for each connection.
func TestASmallListAndTheNextWriteShareAConnection(t *testing.T) {
	const s = time.Second
	r := runShared(t, probeToken,
		call{kind: writeCall, at: s},
		call{kind: pageCall, at: 2 * s}, call{kind: writeCall, at: 3 * s},
		call{kind: pageCall, at: 10 * s, size: 1 << 20, second: true}, call{kind: writeCall, at: 14 * s},
		call{kind: pageCall, at: 30 * s}, call{kind: writeCall, at: 31 * s},
		call{kind: pageCall, at: 90 * s}, call{kind: writeCall, at: 91 * s},
	)
	if before, after := r.links(1, 2, 3), r.links(4, 5, 6, 7, 8); len(before) != 1 || len(after) != 1 || before[0] == after[0] {
		t.Errorf("%d connections until a download, and %d since; want one each, and not the same", len(before), len(after))
	}
}

func TestConcurrentDownloadsLeaveAConnectionForWrites(t *testing.T) {
	const s = time.Second
	calls := []call{{kind: watchCall, at: s, until: 40 * s, size: 4 << 20, second: true}}
	for at := 5 * s; at < 25*s; at += 5 * s {
		calls = append(calls, call{kind: writeCall, at: at}, call{kind: pageCall, at: at + s, size: 3 << 20, second: true})
	}
	r, writes := runShared(t, probeToken, calls...), []int{1, 3, 5, 7}
	for _, n := range writes {
		if o := r.outcomes[n]; o.failure != "" || o.ended-calls[n].at > s/10 {
			t.Errorf("%v ended at %v: %s", calls[n], o.ended, o.failure)
		}
	}
	if n := len(r.links(append(writes, 0)...)); n != 3 {
		t.Errorf("%d HTTP/2 connections, want 3", n)
	}
}

func TestOnlyTheFirstRefusalCostsOthersTheirConnection(t *testing.T) {
	const s = time.Second
	calls, writes := []call{{kind: writeCall, at: s}, {kind: writeCall, at: 2 * s, second: true}}, []int(nil)
	for n, kind := range []callKind{readCall, writeCall, watchCall, logCall, readCall} {
		at := 2*s + s/10 + time.Duration(n)*2*s
		writes = append(writes, len(calls))
		calls = append(calls, call{kind: writeCall, at: at}, call{kind: kind, at: at + s/5, until: at + s, second: true})
	}
	r := runShared(t, refusedToken, calls...)
	if later := r.links(writes...); len(later) != 1 || later[0] == r.links(0)[0] {
		t.Errorf("%d connections after the first 401, want a single new one", len(later))
	}
}

// One client gives up on a slow write every second. The other one writes, and starts a watch every 10 s.
func TestSlowFailuresReplaceAConnectionOnlyEveryTenSeconds(t *testing.T) {
	const s, length = time.Second, 80 * time.Second
	calls := []call{{kind: logCall, at: s / 2, until: length, lines: []time.Duration{s, length}}}
	for at := s; at < length; at += s {
		calls = append(calls, call{kind: writeCall, at: at, work: 10 * s, timeout: 2*s + s/2, second: true}, call{kind: writeCall, at: at})
		if at%(10*s) == s {
			calls = append(calls, call{kind: watchCall, at: at, until: length})
		}
	}
	r, writes := runShared(t, probeToken, calls...), []int(nil)
	for n, one := range calls {
		o := r.outcomes[n]
		arrivals := copyResult{seen: r.seen}.arrivals(n)
		switch {
		case one.kind != watchCall && len(arrivals) != 1:
			t.Errorf("%v came to the API server at %v", one, arrivals)
		case one.isStream():
			lines := o.steps[1:]
			ordered := slices.IsSortedFunc(lines, func(a, b step) int { return cmp.Or(cmp.Compare(a.text, b.text), -1) })
			if o.ended < length || !ordered || one.kind == watchCall && len(lines) < int((length-one.at)/(3*s)) {
				t.Errorf("%v ended with %s after %v", one, o.failure, lines)
			}
		case one.second != (o.failure != ""):
			t.Errorf("%v: failure %q", one, o.failure)
		default:
			writes = append(writes, n)
		}
	}
	if n := len(r.links(writes...)); n < 8 || n > 9 {
		t.Errorf("%d connections in %v, want a new one every 10 s", n, length)
	}
	withWatch := map[*link]bool{}
	for _, one := range r.seen {
		if one.path == collection && one.call < 0 && (one.done == 0 || one.done > length+5*s) {
			withWatch[one.link] = true
		}
	}
	if n := len(withWatch); n == 0 || n > 4 {
		t.Errorf("watches keep %d connections open, want the current one and at most three more", n)
	}
}
