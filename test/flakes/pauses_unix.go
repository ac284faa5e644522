//go:build unix

package main

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// runWithPauses stops the process at random moments, which shows a race against the real clock
// sooner than load does.
func runWithPauses(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	return pauseUntil(exited, cmd.Process.Signal)
}

func pauseUntil(exited <-chan error, send func(os.Signal) error) error {
	for {
		select {
		case err := <-exited:
			return err
		case <-time.After(10*time.Millisecond + rand.N(time.Second)):
		}
		_ = send(syscall.SIGSTOP) // The process may just have exited.
		<-time.After(time.Second + rand.N(time.Second))
		_ = send(syscall.SIGCONT)
	}
}
