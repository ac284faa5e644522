package flight

import (
	"context"
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestWhereAStreamEndsOrLeaves(t *testing.T) {
	removed := &EndedError{Reason: CloseRemoved}
	replaced := &EndedError{Reason: CloseCredential, Moves: true}
	for name, c := range map[string]struct {
		between, resumable bool
		why                *EndedError
		ends, leaves, woke bool
	}{
		"at a boundary":                    {true, true, removed, true, false, true},
		"within a frame":                   {false, true, removed, true, false, false},
		"another attempt can go on":        {true, true, replaced, false, true, true},
		"after the frame":                  {false, true, replaced, false, true, false},
		"no other attempt could":           {true, false, replaced, true, false, true},
		"none could, and within the frame": {false, false, replaced, true, false, false},
	} {
		var woken error
		s := NewStream(func(err error) { woken = err })
		s.At(c.between, c.resumable)
		s.Drain(c.why)
		if (s.Ending() != nil) != c.ends || (s.Leaving() != nil) != c.leaves || (woken != nil) != c.woke {
			t.Errorf("%s: ending for %v, leaving for %v, woken by %v", name, s.Ending(), s.Leaving(), woken)
		}
		next := s.Next(func(error) {})
		if (next.Ending() != nil) != c.ends || next.Leaving() != nil {
			t.Errorf("%s: the next attempt ends for %v and leaves for %v", name, next.Ending(), next.Leaving())
		}
	}
	s := NewStream(nil)
	if s.Stop(removed); !errors.Is(s.Ending(), removed) {
		t.Errorf("stopped: %v", s.Ending())
	}
}

// TestRevokeMovesWhatCanGoOn: with another credential, a stream goes on wherever its request
// is; everything else ends.
func TestRevokeMovesWhatCanGoOn(t *testing.T) {
	u := &upstream.Upstream{ID: "u"}
	replaced := &EndedError{Reason: CloseCredential, Moves: true}
	for name, c := range map[string]struct {
		moves bool
		at    func(f *Flight[string], told func(error))
		told  bool // the attempt, or its stream
		ended bool // the whole request
	}{
		"between two attempts": {true, func(*Flight[string], func(error)) {}, false, false},
		"passing":              {true, func(f *Flight[string], told func(error)) { f.Attempt(u, true, nil); f.Streaming(true, asleep(told)) }, true, false},
		"waiting for the next answer": {true, func(f *Flight[string], told func(error)) {
			f.Attempt(u, true, nil)
			f.Streaming(true, asleep(nil))
			f.Idle()
			f.Attempt(u, true, told)
		}, true, false},
		"waiting for the first answer": {true, func(f *Flight[string], told func(error)) { f.Attempt(u, true, told) }, false, true},
		"a tunnel":                     {false, func(f *Flight[string], told func(error)) { f.Attempt(u, true, told); f.Streaming(true, nil) }, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			var r Registry[string]
			var told error
			f := &Flight[string]{}
			ctx, end := context.WithCancelCause(t.Context())
			defer end(nil)
			f.Moves, f.End = c.moves, end
			r.Add(f)
			defer f.Done()
			c.at(f, func(err error) { told = err })
			n := r.Revoke(func(string) error { return replaced })
			if (told != nil) != c.told || (ctx.Err() != nil) != c.ended || (n == 1) != c.ended {
				t.Errorf("told %v, ended %v, counted %d", told, ctx.Err(), n)
			}
			ended := r.End(t.Context(), Match{}, Refuse(replaced)) // the same, of a cluster that was replaced
			if c.ended && ended != 1 {
				t.Errorf("%d were refused", ended)
			}
		})
	}
}

func TestARequestThatHasMoved(t *testing.T) {
	var r Registry[string]
	var f Flight[string]
	before, current := new(int), new(int)
	f.Cluster = before
	r.Add(&f)
	defer f.Done()
	f.Move(current, "ann")
	if r.Uses(before) || !r.Uses(current) || f.Caller != "ann" {
		t.Errorf("it is at %v as %q", f.Cluster, f.Caller)
	}
}
