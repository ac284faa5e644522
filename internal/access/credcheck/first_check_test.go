package credcheck

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhatEndsTheWaitForTheFirstResult(t *testing.T) {
	for name, c := range map[string]struct {
		ready         bool
		responds, try Try
		want          error // nil if the wait ends
		took          time.Duration
		calls         int32
	}{
		"an attempt at a ready server":      {true, hang, returns(io.EOF), nil, 0, 1},
		"two seconds at a ready server":     {true, hang, hang, nil, firstWait, 1},
		"two seconds at one that responds":  {false, returns(nil), hang, nil, firstWait, 2},
		"not a server that fails":           {false, returns(io.EOF), hang, io.EOF, 0, 1},
		"not one that has stopped for good": {false, hang, hang, context.DeadlineExceeded, firstWait, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &new(Monitor).impersonationOf(Use{}).first
				var calls atomic.Int32
				call := func(ctx context.Context, do Try) error {
					calls.Add(1)
					return do(ctx, "")
				}
				attempt := firstAttempt{
					ready:    func() bool { return c.ready },
					responds: func(ctx context.Context) error { return call(ctx, c.responds) },
					try:      func(ctx context.Context) { _ = call(ctx, c.try) },
				}
				began := time.Now()
				var requests sync.WaitGroup
				for range 100 {
					requests.Go(func() {
						if err := f.await(t.Context(), attempt); !errors.Is(err, c.want) || time.Since(began) != c.took {
							t.Errorf("a request gets %v after %v", err, time.Since(began))
						}
					})
				}
				requests.Wait()
				if f.over.Load() != (c.want == nil) || calls.Load() != c.calls {
					t.Errorf("after %d calls, the wait is over: %v", calls.Load(), f.over.Load())
				}
			})
		})
	}
}

func TestAClientThatLeavesDoesNotShortenTheWaitOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &new(Monitor).impersonationOf(Use{}).first
		attempt := firstAttempt{ready: func() bool { return true }, try: func(ctx context.Context) { <-ctx.Done() }}
		failFast, cancel := context.WithTimeout(t.Context(), firstWait/4)
		defer cancel()
		go func() { _ = f.await(failFast, attempt) }()
		synctest.Wait()
		began := time.Now()
		if err := f.await(failFast, attempt); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a second impatient client gets %v", err)
		}
		if err := f.await(t.Context(), attempt); err != nil || time.Since(began) != firstWait {
			t.Errorf("a patient client gets %v after %v", err, time.Since(began))
		}
	})
}
