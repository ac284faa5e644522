package flight

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// flown is a flight in a registry with the context of its attempt.
type flown struct {
	Flight[string]
	ctx context.Context
}

func fly(r *Registry[string], u *upstream.Upstream, resend bool) *flown {
	f := &flown{}
	ctx, cancel := context.WithCancelCause(context.Background())
	f.ctx = ctx
	f.Cluster = u.Cluster
	r.Add(&f.Flight)
	f.Attempt(u, resend, cancel)
	return f
}

func (f *flown) cause() error { return context.Cause(f.ctx) }

func TestStalledFindsUpstreamsThatSendNoHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry[string]
		slow, fast := &upstream.Upstream{ID: "slow"}, &upstream.Upstream{ID: "fast"}
		waiting := fly(&r, slow, true)
		streaming := fly(&r, fast, true)
		streaming.Streaming(true, nil)
		<-time.After(400 * time.Millisecond)
		if got := r.Stalled(500 * time.Millisecond); len(got) != 0 {
			t.Errorf("after 400 ms: %v, want none", got)
		}
		again := fly(&r, slow, true)
		<-time.After(100 * time.Millisecond)
		if got := r.Stalled(500 * time.Millisecond); len(got) != 1 || got[0] != slow {
			t.Errorf("after 500 ms: %v, want the slow one, once", got)
		}
		for _, f := range []*flown{waiting, streaming, again} {
			f.Idle()
			f.Done()
		}
		if r.Len() != 0 || len(r.Stalled(0)) != 0 {
			t.Errorf("%d flights left", r.Len())
		}
	})
}

func TestAbandonEndsOnlyRequestsThatMayBeResent(t *testing.T) {
	var r Registry[string]
	hung, other := &upstream.Upstream{ID: "hung"}, &upstream.Upstream{ID: "other"}
	read, write, elsewhere, stream := fly(&r, hung, true), fly(&r, hung, false), fly(&r, other, true), fly(&r, hung, true)
	stream.Streaming(true, nil)
	if n := r.End(t.Context(), AtUpstream("", "hung"), Abandon); n != 1 {
		t.Errorf("%d abandoned, want 1", n)
	}
	if !errors.Is(read.cause(), ErrAbandoned) {
		t.Errorf("the read: %v, want it abandoned", read.cause())
	}
	for name, f := range map[string]*flown{"write": write, "elsewhere": elsewhere, "stream": stream} {
		if f.cause() != nil {
			t.Errorf("%s ended with %v", name, f.cause())
		}
	}
}

func TestCutPacesStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry[string]
		down, other := &upstream.Upstream{ID: "down"}, &upstream.Upstream{ID: "other"}
		short, elsewhere := fly(&r, down, false), fly(&r, other, true)
		var streams []*flown
		for range 100 {
			s := fly(&r, down, true)
			s.Streaming(true, nil)
			streams = append(streams, s)
		}
		begun := time.Now()
		r.End(t.Context(), AtUpstream("", "down"), Cut)
		if took := time.Since(begun); took < 400*time.Millisecond || took > 600*time.Millisecond {
			t.Errorf("100 streams were cut within %v, want 200 a second", took)
		}
		if !errors.Is(short.cause(), ErrCut) || elsewhere.cause() != nil {
			t.Errorf("short request: %v, elsewhere: %v", short.cause(), elsewhere.cause())
		}
		for i, s := range streams {
			if !errors.Is(s.cause(), ErrCut) {
				t.Errorf("stream %d: %v, want it cut", i, s.cause())
			}
		}
	})
}

func TestStopAsksStreamsAndLeavesTheRest(t *testing.T) {
	var r Registry[string]
	u := &upstream.Upstream{ID: "u"}
	asked := 0
	watch, tunnel, short := fly(&r, u, true), fly(&r, u, false), fly(&r, u, true)
	watch.Streaming(true, asleep(func(error) { asked++ }))
	tunnel.Streaming(true, nil)
	r.End(t.Context(), Match{}, Stop)
	if asked != 1 || tunnel.cause() != nil || short.cause() != nil {
		t.Errorf("asked %d watches; tunnel %v, short %v", asked, tunnel.cause(), short.cause())
	}
	r.End(t.Context(), Match{}, Abort)
	for name, f := range map[string]*flown{"watch": watch, "tunnel": tunnel, "short": short} {
		if !errors.Is(f.cause(), ErrStopping) {
			t.Errorf("%s after Abort: %v", name, f.cause())
		}
	}
}

func BenchmarkRegistry(b *testing.B) {
	var r Registry[string]
	u := &upstream.Upstream{ID: "u"}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		var f Flight[string]
		for pb.Next() {
			r.Add(&f)
			f.Attempt(u, true, nil)
			f.Streaming(false, nil)
			f.Idle()
			f.Done()
		}
	})
}

func TestRevokeEndsRequestsThatAreNoLongerAllowed(t *testing.T) {
	var r Registry[string]
	u := &upstream.Upstream{ID: "u"}
	of := func(name string) (*flown, context.Context) {
		ctx, end := context.WithCancelCause(context.Background())
		f := &flown{}
		f.Caller, f.End = name, end
		r.Add(&f.Flight)
		return f, ctx
	}
	alice, aliceCtx := of("alice")
	idle, idleCtx := of("alice") // between two attempts
	bob, bobCtx := of("bob")
	single := fly(&r, u, true)
	alice.Attempt(u, false, func(error) {})
	bob.Attempt(u, false, func(error) {})

	n := r.Revoke(func(client string) error {
		if client == "alice" {
			return &EndedError{Reason: CloseRevoked, Message: "revoked"}
		}
		return nil
	})
	for name, c := range map[string]struct {
		ctx  context.Context
		want bool
	}{"alice's attempt": {aliceCtx, true}, "alice's request between attempts": {idleCtx, true}, "bob's": {bobCtx, false}, "a single listener's": {single.ctx, false}} {
		if ended := Ended(c.ctx) != nil; ended != c.want {
			t.Errorf("%s ended: %t, want %t", name, ended, c.want)
		}
	}
	if n != 2 {
		t.Errorf("%d ended, want 2", n)
	}
	idle.Done()
	alice.Done()
	bob.Done()
}

// Expiry calls Revoke several times a second, also while nothing happens.
func TestRevokeAllocatesNothingForEachRequest(t *testing.T) {
	var r Registry[string]
	for range 1000 {
		f := &Flight[string]{}
		f.Moves, f.End = true, func(error) {}
		r.Add(f)
		f.Streaming(true, asleep(nil))
	}
	if n := testing.AllocsPerRun(10, func() { r.Revoke(func(string) error { return nil }) }); n > 1 {
		t.Errorf("%v allocations, want at most one", n)
	}
}

func TestDrainEndsWatchesOfOneServerOfOneCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry[string]
		here, elsewhere, other := &upstream.Upstream{Cluster: "a", ID: "1"}, &upstream.Upstream{Cluster: "a", ID: "2"}, &upstream.Upstream{Cluster: "b", ID: "1"}
		drained := &EndedError{Reason: CloseDrain, Message: "drained"}
		told := make(map[*upstream.Upstream]int)
		for _, u := range []*upstream.Upstream{here, elsewhere, other} {
			for range 25 {
				fly(&r, u, true).Streaming(true, asleep(func(err error) {
					if !errors.Is(err, drained) {
						t.Errorf("ended with %v", err)
					}
					told[u]++
				}))
			}
			fly(&r, u, true) // a short request goes on
		}
		start := time.Now()
		r.End(t.Context(), AtUpstream("a", "1"), Drain(drained))
		if told[here] != 25 || told[elsewhere] != 0 || told[other] != 0 {
			t.Errorf("told %d, %d on another server, %d in another cluster; want 25, 0, 0", told[here], told[elsewhere], told[other])
		}
		if took := time.Since(start); took < 100*time.Millisecond || took > time.Second {
			t.Errorf("25 streams at 200 a second took %v", took)
		}
	})
}

// asleep is a stream that waits for its next frame, with what wakes it.
func asleep(wake func(error)) *Stream {
	s := NewStream(wake)
	s.At(true, false)
	return s
}
