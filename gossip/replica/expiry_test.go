package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

func nobody(string) (time.Time, bool) { return time.Time{}, false }

func TestFactsExpire(t *testing.T) {
	start := time.Now()
	const ttl = time.Minute
	for name, c := range map[string]struct {
		alive bool
		gone  time.Duration // after start; 0: never seen
		now   time.Duration
		want  bool
	}{
		"never while the node is alive":                          {alive: true, now: 100 * time.Hour, want: true},
		"not within ttl of the node's end":                       {gone: time.Hour, now: time.Hour + 59*time.Second, want: true},
		"ttl after the node's end":                               {gone: time.Hour, now: time.Hour + time.Minute, want: false},
		"ttl after they came, if the node was never seen":        {now: time.Minute, want: false},
		"not at once, if the node was never seen":                {now: time.Second, want: true},
		"not within ttl of coming, if the node was gone by then": {gone: -time.Hour, now: 59 * time.Second, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := New()
			r.Merge("a", 1, beacon(1), start)
			r.Merge("a", 1, beacon(1), start.Add(c.now)) // which makes it no younger
			r.Expire(start.Add(c.now), ttl, func(string) (time.Time, bool) {
				if c.gone == 0 {
					return time.Time{}, c.alive
				}
				return start.Add(c.gone), c.alive
			})
			if got := r.Fact("a", Subject{Kind: wire.Fact_BEACON}) != nil; got != c.want {
				t.Errorf("kept: %v, want %v", got, c.want)
			}
		})
	}
}

func TestDecisionsExpire(t *testing.T) {
	start := time.Now()
	at, end := wire.Milliseconds(start), wire.Milliseconds(start.Add(time.Hour))
	for name, c := range map[string]struct {
		verdict *wire.Verdict
		now     time.Duration
		want    bool
	}{
		"never without an end":                     {&wire.Verdict{On: true}, 1000 * 24 * time.Hour, true},
		"not at their end":                         {&wire.Verdict{On: true, UntilMs: end}, 2 * time.Hour, true},
		"a day after their end":                    {&wire.Verdict{On: true, UntilMs: end}, 26 * time.Hour, false},
		"not 399 days after they were withdrawn":   {&wire.Verdict{}, 399 * 24 * time.Hour, true},
		"400 days after they were withdrawn":       {&wire.Verdict{}, 400 * 24 * time.Hour, false},
		"a day after their end, even if withdrawn": {&wire.Verdict{UntilMs: end}, 26 * time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.verdict.AtMs = at
			r := New()
			r.Decide(decision("12345678", 1, "a", c.verdict), start.Add(c.now-time.Hour)) // it came an hour ago
			r.Expire(start.Add(c.now), time.Minute, nobody)
			if _, decisions := r.Len(); (decisions == 1) != c.want {
				t.Errorf("kept: %v, want %v", decisions == 1, c.want)
			}
		})
	}
}

func TestEndedDecisionsMakeRoomForNewOnes(t *testing.T) {
	r, now := New(), time.Now()
	for i := range wire.MaxDecisions {
		if got := r.Decide(decision(fmt.Sprintf("%08d", i), uint64(i+1), "a", &wire.Verdict{On: i != 5 && i != 7}), now); got != Changed {
			t.Fatalf("decision %d: %v", i, got)
		}
	}
	for i, want := range []Result{Changed, Changed, Full} {
		if got := r.Decide(decision(fmt.Sprintf("another%d", i), 1, "a", &wire.Verdict{On: true}), now); got != want {
			t.Errorf("decision %d beyond the bound: %v, want %v", i+1, got, want)
		}
	}
	if r.Decision(Target{wire.Decision_DRAIN, "00000005"}) != nil || r.Decision(Target{wire.Decision_DRAIN, "00000006"}) == nil {
		t.Error("another decision than the withdrawn one was forgotten")
	}
	if got := r.Counter(); got != wire.MaxDecisions {
		t.Errorf("the counter is %d, want %d", got, wire.MaxDecisions)
	}
}

func TestOperatorsDecisionsStayUndoneFor400Days(t *testing.T) {
	const day = 24 * time.Hour
	start := time.Now()
	at := wire.Milliseconds(start)
	for kind, long := range map[wire.Decision_Kind]bool{
		wire.Decision_REVOKE: true, wire.Decision_REMOVE: true, wire.Decision_DRAIN: true, wire.Decision_GRANT: false,
	} {
		v := &wire.Verdict{AtMs: at}
		old, undone := decision("12345678", 1, "a", &wire.Verdict{On: true}), decision("12345678", 2, "a", v)
		old.Kind, undone.Kind = kind, kind
		r, now := New(), start.Add(400*day-time.Second)
		r.Decide(undone, start)
		r.Expire(now, time.Minute, nobody)
		if got := r.Decide(old, now); (got == Older) != long || !Over(undone, start.Add(400*day)) {
			t.Errorf("%v, %v: the returning decision is %v, or is never forgotten", kind, v, got)
		}
	}
}

func TestAWithdrawnGrantIsRememberedForAWeek(t *testing.T) {
	start := time.Now()
	d := decision("12345678", 1, "a", &wire.Verdict{AtMs: wire.Milliseconds(start)})
	d.Kind = wire.Decision_GRANT
	if week := start.Add(7 * 24 * time.Hour); Over(d, week.Add(-time.Second)) || !Over(d, week) {
		t.Error("it is forgotten sooner or later")
	}
}

func TestRetainedRevocationsFitIntoOneMessage(t *testing.T) {
	lifted := &wire.Verdict{Name: strings.Repeat("x", wire.MaxPerson), AtMs: wire.Milliseconds(time.Now())}
	d := decision("12345678", wire.MaxSequence-1, strings.Repeat("b", wire.MaxName), lifted)
	if size := wire.Size(&wire.Message{Decisions: slices.Repeat([]*wire.Decision{d}, wire.MaxDecisions)}); size > wire.MaxState {
		t.Errorf("%d bytes", size)
	}
}

func TestRecordsAreLeftOutOfAMessageBeforeDecisions(t *testing.T) {
	r := New()
	full := (&wire.Verdict{On: true, Name: "ci", Covers: slices.Repeat([][]byte{[]byte("token:3fa9c1d2")}, 100)}).Fit()
	for i := range wire.MaxDecisions {
		r.Decide(decision(fmt.Sprintf("%08d", i), 1, "a", full), time.Now())
	}
	m, complete := r.Message("a", func(string) bool { return true })
	if complete || len(m.GetDecisions()) != wire.MaxDecisions || wire.Size(m) > wire.MaxState {
		t.Errorf("complete: %t, with %d decisions in %d bytes", complete, len(m.GetDecisions()), wire.Size(m))
	}
	if got := r.Decide(m.GetDecisions()[0], time.Now()); got != Older {
		t.Errorf("a decision without its record is %v beside the original", got)
	}
}
