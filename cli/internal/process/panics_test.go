//go:build slow

package process

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAHungShutdownIsEndedByForceDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plant.At(t, "last words of the process")
		caught, exited := make(chan os.Signal, 1), make(chan int, 1)
		e := exitWatchdog{
			grace: func() time.Duration { return time.Second }, log: zap.NewNop(), begun: make(chan struct{}),
			ends: func(os.Signal) bool { return true }, exit: func(code int) { exited <- code },
		}
		e.relay(caught, make(chan struct{}))
		caught <- syscall.SIGTERM
		if code := <-exited; code != command.ExitFailure {
			t.Errorf("exit code %d", code)
		}
	})
}
