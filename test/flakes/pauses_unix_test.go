//go:build unix

package main

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestAPausedProcessIsAlwaysContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := errors.New("exit status 1")
		exited := make(chan error, 1)
		var sent []os.Signal
		err := pauseUntil(exited, func(s os.Signal) error {
			sent = append(sent, s)
			if len(sent) == 3 {
				exited <- failed
			}
			return nil
		})
		want := []os.Signal{syscall.SIGSTOP, syscall.SIGCONT, syscall.SIGSTOP, syscall.SIGCONT}
		if !errors.Is(err, failed) || !slices.Equal(sent, want) {
			t.Errorf("got %v after %v, want the exit's error after %v", err, sent, want)
		}
	})
}
