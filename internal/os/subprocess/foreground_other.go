//go:build !unix

package subprocess

import (
	"cmp"
	"context"
	"os"
	"syscall"
)

// Signals returns the signals that the caller of [Foreground] has to catch.
func Signals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// Shell returns the user's shell.
func Shell() string { return cmp.Or(os.Getenv("SHELL"), os.Getenv("ComSpec"), "cmd.exe") }

// Interrupt does nothing: on this system, a process cannot die of a signal.
func Interrupt() {}

// passSignals does nothing: a console sends its events to all of its processes.
func passSignals(context.Context, *os.Process, <-chan os.Signal) {}

func leftGroup(*os.Process) bool { return false }

func inBackground(*os.File) bool { return false }
