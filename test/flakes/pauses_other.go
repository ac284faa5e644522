//go:build !unix

package main

import (
	"errors"
	"os/exec"
)

func runWithPauses(*exec.Cmd) error { return errors.New("-pauses needs Linux or macOS") }
