package stall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// tick is the time between two checks of all parts.
const tick = time.Second

// Monitor monitors the parts of one process. The zero value is ready to use;
// nothing is detected before [Monitor.Run].
type Monitor struct {
	// Grace replaces the constant of that name, if it is not zero. It is set before
	// [Monitor.Run].
	Grace time.Duration

	clock  atomic.Int64 // nanoseconds for which the process has run, in steps of a tick
	stalls atomic.Pointer[[]Stall]

	mu    sync.Mutex // serialises changes of beats
	beats atomic.Pointer[[]*Beat]
}

// Stall is a part that is stuck.
type Stall struct {
	What  string // the component: see [Subject]
	Part  string // the part of the component; may be empty
	Since time.Time
}

// String describes the stall: "gossip (join loop) has not moved since
// 03:04:05Z".
func (s Stall) String() string {
	return s.Name() + " has not moved since " + s.Since.UTC().Format(time.RFC3339)
}

// Same reports whether both concern the same part.
func (s Stall) Same(other Stall) bool { return s.What == other.What && s.Part == other.Part }

// Name is the subject with its part.
func (s Stall) Name() string {
	if s.Part == "" {
		return s.What
	}
	return fmt.Sprintf("%s (%s)", s.What, s.Part)
}

// Of returns a subject. Its name becomes the value of a metric's label: the
// number of different names must be bounded.
func (m *Monitor) Of(name string) Subject { return Subject{m, name} }

func (m *Monitor) add(b *Beat) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := append(slices.Clone(m.all()), b)
	m.beats.Store(&next)
}

func (m *Monitor) remove(b *Beat) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(m.all()), func(other *Beat) bool { return other == b })
	m.beats.Store(&next)
}

func (m *Monitor) all() []*Beat {
	if all := m.beats.Load(); all != nil {
		return *all
	}
	return nil
}

// Subjects returns the names of all monitored subjects, sorted. It never
// blocks.
func (m *Monitor) Subjects() []string {
	var names []string
	for _, b := range m.all() {
		names = append(names, b.what)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Stalls returns the parts that are stuck, sorted by name. It never blocks.
func (m *Monitor) Stalls() []Stall {
	if s := m.stalls.Load(); s != nil {
		return *s
	}
	return nil
}

// Err is nil if nothing is stuck, and otherwise names the parts that are.
func (m *Monitor) Err() error {
	stalls := m.Stalls()
	if len(stalls) == 0 {
		return nil
	}
	texts := make([]string, 0, len(stalls))
	for _, s := range stalls {
		texts = append(texts, s.String())
	}
	return errors.New(strings.Join(texts, "; "))
}

// Run checks all parts once a second until ctx ends. It calls no hooks and waits only for its own clock, so
// that no bug elsewhere can stop it.
func (m *Monitor) Run(ctx context.Context) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		m.check(now, now.Sub(last))
		last = now
	}
}

// check finds the parts that are stuck. It advances the clock by at most two ticks, so that a pause of the
// whole process does not make every part look overdue.
func (m *Monitor) check(wall time.Time, elapsed time.Duration) {
	var stalls []Stall
	now := m.clock.Add(int64(min(elapsed, 2*tick)))
	for _, b := range m.all() {
		if idle := b.idle(now); idle > 0 {
			stalls = append(stalls, Stall{b.what, b.part, wall.Add(-idle)})
		}
	}
	slices.SortFunc(stalls, func(a, b Stall) int { return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(a.Part, b.Part)) })
	if !slices.EqualFunc(m.Stalls(), stalls, Stall.Same) { // otherwise Since keeps its first value
		m.stalls.Store(&stalls)
	}
}
