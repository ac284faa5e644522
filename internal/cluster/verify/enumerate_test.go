package verify

import (
	"flag"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"
)

var depth = flag.Int("depth", 4, "length of the event sequences of TestNoWriteReachesAnotherCluster; at most 8")

// process is what listens at an address.
type process struct {
	name  string
	other bool // it belongs to another cluster
	reply reply
}

var processes = []process{
	{"ours", false, prodUID}, {"ours/403", false, status403}, {"ours/500", false, status500},
	{"other", true, otherOne}, {"other/403", true, status403}, {"other/500", true, status500}, {"other/hangs", true, noReply},
}

// truth is what has really happened at three addresses, of which the first is the kubeconfig's server.
// It is derived from the events alone, never from the tracker. The sets have one bit for each address.
type truth struct {
	process   [3]int  // indexes processes
	returned  uint    // the addresses that have ever returned our UID
	current   uint    // those whose present process has returned it within 30 s
	newLogin  bool    // the credential has changed since the UID was last read
	lessLogin bool    // the kubeconfig's server has responded with 403 after such a change
	forbidden bool    // a running server of ours has begun to forbid the UID request
	dialAlone [3]bool // no other address was current when the open connection was made
}

// exception returns the case of SECURITY.md in which another cluster may get a write, or "".
func (t truth) exception(at int) string {
	switch reply := processes[t.process[at]].reply; {
	case t.lessLogin && reply == status403:
		return "403 after the credential has changed"
	case t.forbidden && reply == status403:
		return "the credential may not read the UID"
	case at != 0 || !t.dialAlone[at]:
		return ""
	case bits.OnesCount(t.returned) < 2:
		return "the UID was never seen at two addresses"
	case reply == status500:
		return "5xx"
	}
	return ""
}

// inFlight is a probe whose responses have been sent, but not yet applied.
type inFlight struct {
	check           *Check
	reply           reply // zero if the UID was not requested
	stale, newLogin bool  // the process, or the credential, has been replaced since
}

// world drives a tracker as package cluster does.
type world struct {
	*fixture
	truth
	opened  [3]time.Time // of the open connection; zero if there is none
	probing [3]inFlight
	written []int // the addresses that the last event has written to
}

// observe updates the truth with a response to the UID request.
func (w *world) observe(at int, p inFlight) {
	switch {
	case p.reply == prodUID:
		w.returned, w.newLogin = w.returned|1<<at, p.newLogin
		if !p.stale {
			w.current |= 1 << at
		}
	case p.reply == status403 && at == 0 && w.newLogin != p.newLogin:
		w.lessLogin, w.returned = true, 0 // as after a restart
	}
	if p.stale && p.reply != prodUID { // the tracker may distrust the address, which is safe
		w.current &^= 1 << at
	}
}

func (w *world) beginProbe(at int) (p inFlight) {
	p.check, _ = w.at[at].BeginProbe()
	if read, _ := p.check.SetProbe(reconnects, w.now); read {
		p.reply = processes[w.process[at]].reply
		p.check.SetUID(p.reply.uid, p.reply.failure, w.credential, w.now)
	}
	return p
}

func (w *world) finishProbe(at int, p inFlight) {
	p.check.Finish(w.now)
	w.observe(at, p)
}

// connect opens a connection if there is none, and reports whether there is one now.
func (w *world) connect(at int) bool {
	if d, _ := w.at[at].MayDial(new(Dial), w.now); d == Allow && w.opened[at].IsZero() {
		w.opened[at], w.dialAlone[at] = w.now, w.current&^(1<<at) == 0
	}
	return !w.opened[at].IsZero()
}

type event struct {
	name  string
	apply func(*world)
}

func allEvents() []event {
	all := []event{
		{"30 s pass", func(w *world) { w.advance(validFor); w.current = 0 }},
		{"the user logs in anew", func(w *world) {
			if w.credential == admin {
				w.credential, w.newLogin = developer, true
				for at := range w.probing {
					w.probing[at].newLogin = w.probing[at].check != nil
				}
			}
		}},
	}
	for at := range 3 {
		add := func(name string, apply func(*world)) { all = append(all, event{fmt.Sprint(at, ": ", name), apply}) }
		for i, p := range processes {
			add("restarts as "+p.name, func(w *world) {
				w.at[at].Invalidate(w.now)
				w.process[at], w.opened[at], w.dialAlone[at] = i, time.Time{}, false
				w.current &^= 1 << at
				w.probing[at].stale = w.probing[at].check != nil
			})
		}
		add("the permission is withdrawn", func(w *world) {
			if w.process[at] == 0 {
				w.process[at], w.forbidden = 1, true
			}
		})
		add("probe", func(w *world) { w.finishProbe(at, w.beginProbe(at)) })
		add("slow probe begins or ends", func(w *world) {
			if p := w.probing[at]; p.check != nil {
				w.finishProbe(at, p)
				w.probing[at] = inFlight{}
			} else {
				w.probing[at] = w.beginProbe(at)
			}
		})
		add("read", func(w *world) { w.connect(at) })
		add("write", func(w *world) {
			if !w.connect(at) {
				return
			}
			reply := processes[w.process[at]].reply
			d, _, checked := w.write(at, w.opened[at], reply)
			if checked {
				w.observe(at, inFlight{reply: reply})
			}
			if d == Allow {
				w.written = append(w.written, at)
			}
		})
	}
	return all
}

// replay returns the world after a sequence of events. At the start, the first verified addresses have
// returned our UID. Events are 600 ms apart: each write may start a check, and within eight events no
// other interval ends by itself.
func replay(verified int, sequence []event) *world {
	w := &world{fixture: track(server, configured, discovered)}
	for at := range verified {
		w.finishProbe(at, w.beginProbe(at))
	}
	for _, e := range sequence {
		w.advance(600 * time.Millisecond)
		w.written = nil
		e.apply(w)
	}
	return w
}

// fingerprint is equal for two worlds that behave alike from now on. It serves only to skip repetitions.
type fingerprint struct {
	truth
	uid, firstServer string
	cluster          [5]bool
	address          [3]struct {
		state   State
		flags   [7]bool
		probing reply
	}
}

func (w *world) fingerprint() fingerprint {
	f := fingerprint{truth: w.truth, uid: w.uid, firstServer: w.firstServer}
	f.cluster = [5]bool{w.hidden, w.provisional, w.strictWrites, w.readWith == admin, w.credential == admin}
	for at, r := range w.at {
		a, p, open := &f.address[at], w.probing[at], !w.opened[at].IsZero()
		a.state, a.probing = r.state(w.now), p.reply
		a.flags = [7]bool{open, open && r.state(w.opened[at]) == Verified, w.now.Before(r.nextRead), r.codeAtRead == 0, p.check != nil, p.stale, p.newLogin}
	}
	return f
}

// The test tries every sequence of up to -depth events, from three initial states.
func TestNoWriteReachesAnotherCluster(t *testing.T) {
	type path struct {
		verified int
		events   []event
	}
	events, paths := allEvents(), []path{{verified: 1}, {verified: 2}, {verified: 3}}
	seen, exceptions := make(map[fingerprint]bool), make(map[string]int)
	for step := 1; step <= *depth; step++ {
		var next []path
		for _, p := range paths {
			for _, e := range events {
				if step == *depth && !strings.HasSuffix(e.name, "write") {
					continue // only a write can violate the invariant
				}
				sequence := append(slices.Clip(p.events), e)
				w := replay(p.verified, sequence)
				for _, at := range w.written {
					if processes[w.process[at]].other {
						exceptions[w.exception(at)]++
					}
				}
				if exceptions[""] > 0 {
					t.Fatalf("with %d verified addresses, another cluster gets a write after %q", p.verified, sequence)
				}
				if f := w.fingerprint(); !seen[f] {
					seen[f], next = true, append(next, path{p.verified, sequence})
				}
			}
		}
		paths = next
	}
	t.Logf("%d events, depth %d, %d states; writes at another cluster: %v", len(events), *depth, len(seen), exceptions)
	if len(exceptions) != 4 {
		t.Errorf("only these exceptions have occurred: %q", slices.Sorted(maps.Keys(exceptions)))
	}
}

func (e event) String() string { return e.name }
