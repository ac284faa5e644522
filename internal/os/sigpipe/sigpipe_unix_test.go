//go:build unix

package sigpipe

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
)

// isCaught sends SIGPIPE to this process. Package cli tests the effect on real pipes.
func isCaught(t *testing.T) bool {
	t.Helper()
	delivered := make(chan os.Signal, 1)
	signal.Notify(delivered, syscall.SIGPIPE)
	if err := syscall.Kill(os.Getpid(), syscall.SIGPIPE); err != nil {
		t.Fatal(err)
	}
	<-delivered
	signal.Stop(delivered) // waits until all channels have got the signal
	select {
	case <-caught:
		return true
	default:
		return false
	}
}

func TestTheSignalIsCaughtUnlessItIsKeptFatal(t *testing.T) {
	want := func(when string, want bool) {
		t.Helper()
		if got := isCaught(t); got != want {
			t.Errorf("%s: caught is %t", when, got)
		}
	}
	catch := Catch()
	want("after Catch", true)
	first := KeepFatal()
	want("after KeepFatal", false)
	second := KeepFatal()
	first.Release()
	first.Release()
	want("while one KeepFatal is left", false)
	second.Release()
	want("when none is left", true)
	catch.Release()
	want("in the end", false)
}
