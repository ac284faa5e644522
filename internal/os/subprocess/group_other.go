//go:build !unix

package subprocess

import "os/exec"

// OwnGroup does nothing: this system has no process groups, so only the command
// itself is killed when its context ends.
func OwnGroup(*exec.Cmd) {}
