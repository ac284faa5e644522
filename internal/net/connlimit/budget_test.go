package connlimit

import (
	"context"
	"testing"
)

func TestIdleListenersTakeNothingFromABusyOne(t *testing.T) {
	var b budget
	prod := b.newLimiter(8000, maxLimit, nil)
	for range 100 {
		arrive(b.newLimiter(8000, maxLimit, nil), User(1)).conn.Close()
	}
	if got := prod.Limit(); got != 7000 {
		t.Errorf("the limit is %d, want 7000", got)
	}
}

func TestAFloodAtOneListenerLeavesRoomAtAnother(t *testing.T) {
	// Each func adds one to the flood, and returns how to undo that.
	for name, prepare := range map[string]func(*Limiter) func(int) func(){
		"idle connections": func(c *Limiter) func(int) func() {
			return func(i int) func() { return arrive(c, User(uint32(i))).m.close }
		},
		"requests": func(c *Limiter) func(int) func() {
			return func(int) func() {
				a := arrive(c, User(1))
				a.m.begin()
				return a.m.close
			}
		},
		"streams of one connection": func(c *Limiter) func(int) func() {
			s := Multiplex(context.WithValue(t.Context(), trackedKey{}, arrive(c, User(1)).m))
			return func(int) func() {
				s.begin()
				return func() { s.end(); s.m.close() }
			}
		},
		"passed connections": func(c *Limiter) func(int) func() {
			return func(int) func() {
				c.AddPassed(1)
				return func() { c.AddPassed(-1) }
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var b budget
			flooded, other := b.newLimiter(8000, maxLimit, nil), b.newLimiter(8000, maxLimit, nil)
			var undo []func()
			for add := prepare(flooded); len(undo) < flooded.Limit(); {
				undo = append(undo, add(len(undo)))
			}
			if len(undo) != 7000 || other.Limit() != 875 {
				t.Errorf("the flood takes %d and leaves %d, want 7000 and 875", len(undo), other.Limit())
			}
			for _, f := range undo {
				f()
			}
			if got := other.Limit(); got != 7000 {
				t.Errorf("after the flood, the limit is %d", got)
			}
		})
	}
}

func TestAListenerWhoseLimitHasFallenReplacesIdleConnections(t *testing.T) {
	var b budget
	c := b.newLimiter(8000, maxLimit, nil)
	idle := arriveMany(c, User(1), 3000)
	b.newLimiter(8000, maxLimit, nil).AddPassed(7000)
	if a := arrive(c, User(2)); a.closed.Load() || open(idle) != 2999 {
		t.Errorf("the new connection is closed: %t; %d idle ones are open, want 2999", a.closed.Load(), open(idle))
	}
}

func TestPendingConnectionsOfAllListenersHaveOneBound(t *testing.T) {
	var b budget
	for _, want := range []int{1750, 219} {
		c := b.newLimiter(8000, maxLimit, nil)
		if !c.AddPending(want) || c.AddPending(1) || !c.AddPending(-1) {
			t.Errorf("want room for exactly %d", want)
		}
	}
}

func TestTheListenersOfTheProcessShareABudget(t *testing.T) {
	one, other := Shared(nil), Shared(nil)
	one.AddPassed(maxCapacity)
	defer one.AddPassed(-maxCapacity)
	if got := other.Limit(); got != minLimit {
		t.Errorf("the limit is %d, want %d", got, minLimit)
	}
}
