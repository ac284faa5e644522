package subprocess_test

import (
	"errors"
	"os/exec"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Package os/exec reads what a program prints on a goroutine of its own.
func TestAPanicFailsTheRun(t *testing.T) {
	plant.At(t, "program's output")
	cmd := exec.CommandContext(t.Context(), "echo", "text")
	cmd.Stdout = &subprocess.Output{Limit: 10}
	if err := cmd.Run(); !errors.Is(err, guard.ErrPanicked) {
		t.Errorf("the run ended with %v, want %v", err, guard.ErrPanicked)
	}
}
