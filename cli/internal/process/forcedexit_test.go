package process

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

// TestAHungShutdownIsEndedByForce has a program that does nothing when it is told to
// end: in its start, its stop, or a reload.
func TestAHungShutdownIsEndedByForce(t *testing.T) {
	const grace = 10 * time.Second
	for _, c := range []struct {
		name    string
		signals map[time.Duration]os.Signal
		failed  bool // and so it ends by itself
		after   time.Duration
		code    int
	}{
		{"one signal", map[time.Duration]os.Signal{0: syscall.SIGTERM}, false, grace + exitMargin - finalLogTimeout, command.ExitFailure},
		{"a second one", map[time.Duration]os.Signal{0: syscall.SIGTERM, 2 * time.Second: os.Interrupt}, false, 2*time.Second + finalLogTimeout, 130},
		{"a reload is none", map[time.Duration]os.Signal{0: syscall.SIGTERM, time.Second: syscall.SIGHUP}, false, grace + exitMargin - finalLogTimeout, command.ExitFailure},
		{"a listener that broke", nil, true, grace + exitMargin - finalLogTimeout, command.ExitFailure},
	} {
		for _, blocked := range []bool{false, true} {
			t.Run(c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					core, logs := observer.New(zap.InfoLevel)
					free := make(chan struct{})
					hook := func(zapcore.Entry) error {
						if blocked {
							<-free
						}
						return nil
					}
					caught, exited := make(chan os.Signal, 2), make(chan int, 1)
					e := exitWatchdog{
						grace: func() time.Duration { return grace }, log: zap.New(core, zap.Hooks(hook)), begun: make(chan struct{}),
						ends: func(s os.Signal) bool { return s != syscall.SIGHUP }, exit: func(code int) { exited <- code },
					}
					e.relay(caught, make(chan struct{}))
					began := time.Now()
					for at, s := range c.signals {
						time.AfterFunc(at, func() { caught <- s })
					}
					if c.failed {
						close(e.begun)
					}
					want := c.after
					if blocked {
						want += finalLogTimeout
					}
					if code := <-exited; code != c.code || time.Since(began) != want {
						t.Errorf("exit code %d after %v, want %d after %v", code, time.Since(began), c.code, want)
					}
					if time.Since(began) > grace+exitMargin {
						t.Error("that is too late")
					}
					close(free)
					synctest.Wait()
					if all := logs.All(); len(all) != 1 || !strings.Contains(all[0].ContextMap()["goroutines"].(string), "exitWatchdog") {
						t.Errorf("the log has %v", all)
					}
				})
			})
		}
	}
}

func TestTheExitWatchdogFollowsAReloadThatEndsAfterTheSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var grace atomic.Int64
		exited := make(chan struct{})
		e := exitWatchdog{
			grace: func() time.Duration { return time.Duration(grace.Load()) }, log: zap.NewNop(), begun: make(chan struct{}),
			ends: func(os.Signal) bool { return true }, exit: func(int) { close(exited) },
		}
		caught := make(chan os.Signal, 1)
		caught <- syscall.SIGTERM
		began := time.Now()
		<-e.relay(caught, nil)
		grace.Store(int64(time.Hour))
		close(e.begun)
		<-exited
		if got := time.Since(began); got < time.Hour {
			t.Errorf("the exit was forced after %v, within the grace period", got)
		}
	})
}

func TestTheExitWatchdogIgnoresOtherSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := exitWatchdog{log: zap.NewNop(), ends: func(s os.Signal) bool { return s != syscall.SIGHUP }, exit: func(int) { t.Error("it has ended") }}
		caught, done := make(chan os.Signal, 2), make(chan struct{})
		passed := e.relay(caught, done)
		caught <- syscall.SIGHUP
		if s := <-passed; s != syscall.SIGHUP {
			t.Errorf("got %v", s)
		}
		time.Sleep(24 * time.Hour)
		close(done)
	})
}
