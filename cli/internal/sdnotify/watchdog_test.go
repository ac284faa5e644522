package sdnotify

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/fakemanager"
)

func TestRunNotifiesTheWatchdogWhileTheCheckPasses(t *testing.T) {
	manager := fakemanager.Listen(t)
	m := &Manager{socket: manager.Socket, watchdog: 90 * time.Millisecond}
	ctx, cancel := context.WithCancel(t.Context())
	answers := make(chan error) // of the check, in the order it is asked
	failures := make(chan error, 10)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.Run(ctx, Watch{
			Status: func() string { return "fine" },
			Check: func(context.Context) error {
				select {
				case err := <-answers:
					return err
				case <-ctx.Done():
					return ctx.Err()
				}
			},
			Failed: func(err error) { failures <- err },
		})
	}()
	var got []string
	got = append(got, manager.Next())
	answers <- nil
	got = append(got, manager.Next())
	hung := errors.New("hung")
	answers <- hung
	answers <- hung
	answers <- nil
	got = append(got, manager.Next()) // had the failed checks fed it, there would be more
	answers <- hung
	answers <- nil
	got = append(got, manager.Next())
	cancel()
	<-ended
	if d := cmp.Diff([]string{"STATUS=fine", "WATCHDOG=1", "WATCHDOG=1", "WATCHDOG=1"}, got); d != "" {
		t.Error(d)
	}
	close(failures)
	var told []error
	for err := range failures {
		told = append(told, err)
	}
	if want := []error{hung, nil, hung, nil}; len(told) != len(want) || told[0] != hung || told[1] != nil || told[2] != hung || told[3] != nil {
		t.Errorf("told of %v, want %v: each change once, and not the end", told, want)
	}
}

func TestFeedBoundsTheCheck(t *testing.T) {
	manager := fakemanager.Listen(t)
	m := &Manager{socket: manager.Socket, watchdog: 30 * time.Millisecond}
	err := m.feed(t.Context(), Watch{
		Check:  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		Failed: func(error) {},
	}, nil)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a check that hangs: %v, want an error when a third of the time is up", err)
	}
}

func TestTellSendsOnlyChanges(t *testing.T) {
	manager := fakemanager.Listen(t)
	m := &Manager{socket: manager.Socket}
	told := ""
	for _, s := range []string{"1/3", "1/3", "2/3"} {
		told = m.sendStatus(Watch{Status: func() string { return s }}, told)
	}
	if d := cmp.Diff([]string{"STATUS=1/3", "STATUS=2/3"}, []string{manager.Next(), manager.Next()}); d != "" {
		t.Error(d)
	}
}

func TestRunWithoutAManagerReturnsAtOnceAndChecksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var m *Manager
		calls := 0
		m.Run(ctx, Watch{
			Status: func() string { calls++; return "" },
			Check:  func(context.Context) error { calls++; return nil },
		})
		if calls != 0 || ctx.Err() != nil {
			t.Errorf("Run made %d calls and returned with the context's error %v, want 0 and nil", calls, ctx.Err())
		}
	})
}

func TestTheStatusOfASleepingDaemonIsNotRead(t *testing.T) {
	m := &Manager{socket: filepath.Join(t.TempDir(), "nobody")}
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int32
		awake := make(chan struct{})
		go m.Run(t.Context(), Watch{
			Status: func() string { reads.Add(1); return "" },
			Awake:  func() <-chan struct{} { return awake },
		})
		time.Sleep(time.Hour)
		if n := reads.Swap(0); n != 2 {
			t.Errorf("%d reads, want one at the start and one that finds the daemon asleep", n)
		}
		close(awake)
		time.Sleep(3*statusInterval + time.Millisecond)
		if n := reads.Load(); n != 3 {
			t.Errorf("%d reads in three intervals after the sleep", n)
		}
	})
}
