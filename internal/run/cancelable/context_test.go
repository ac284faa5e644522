package cancelable

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// history does at random what can be done with a tree of contexts, and returns all that it
// sees.
func history(seed uint64, withCause func(context.Context) (context.Context, context.CancelCauseFunc)) (seen string) {
	type key int
	random := rand.New(rand.NewPCG(seed, 0))
	all, cancels := []context.Context{context.Background()}, []context.CancelCauseFunc{func(error) {}}
	stops := []func() bool{func() bool { return false }}
	var called atomic.Int64
	for step := range 60 {
		ctx, with := all[random.IntN(len(all))], withCause
		switch random.IntN(12) {
		case 0:
			with = context.WithCancelCause
			fallthrough
		case 1, 2, 3:
			child, cancel := with(ctx)
			all, cancels = append(all, child), append(cancels, cancel)
		case 4:
			all = append(all, context.WithValue(ctx, key(0), step), context.WithoutCancel(ctx))
		case 5:
			cancels[random.IntN(len(cancels))]([]error{nil, fmt.Errorf("step %d", step)}[step%2])
		case 6, 7:
			f := func() { called.Add(1 << step) }
			if s, ok := ctx.(*scope); ok {
				stops = append(stops, s.OnEnd(f))
			} else {
				stops = append(stops, context.AfterFunc(ctx, f))
			}
		case 8:
			seen += fmt.Sprintln(stops[random.IntN(len(stops))]())
		case 9:
			select {
			case <-ctx.Done():
				seen += "done\n"
			default:
			}
		default:
			synctest.Wait()
			seen += fmt.Sprintln(context.Cause(ctx), ctx.Err(), ctx.Value(key(0)), called.Load())
		}
	}
	return seen
}

// The bubble also fails if package context has needed a goroutine to follow a parent.
func TestWithCauseBehavesLikeAStandardContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(1000) {
			if got, want := history(seed, WithCause), history(seed, context.WithCancelCause); got != want {
				t.Fatalf("seed %d:\n%swant:\n%s", seed, got, want)
			}
		}
	})
}

func TestAnEndReachesWhatIsMadeMeanwhile(t *testing.T) {
	why := errors.New("why")
	for range 500 {
		parent, end := WithCause(context.Background())
		var work sync.WaitGroup
		for range 3 {
			work.Go(func() {
				_, early := WithCause(parent)
				child, cancel := WithCause(parent)
				defer cancel(nil)
				early(nil)
				if <-child.Done(); context.Cause(child) != why {
					t.Errorf("cause: %v", context.Cause(child))
				}
			})
		}
		work.Go(func() { end(why) })
		work.Wait()
	}
}

func TestAParentKeepsNothingOfItsChildren(t *testing.T) {
	parent, end := WithCause(context.Background())
	defer end(nil)
	child, cancel := WithCause(parent)
	child.(*scope).OnEnd(func() {})()
	cancel(nil)
	if p := parent.(*scope); p.first != nil || p.standard != nil || child.(*scope).standard != nil {
		t.Errorf("parent %+v, child %+v", p, child)
	}
}
