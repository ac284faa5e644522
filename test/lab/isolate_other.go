//go:build !linux

package lab

import "errors"

// Isolated is false: only Linux has the namespaces that a real node needs.
func Isolated() bool { return false }

func canIsolate() error { return errors.New("a real node needs Linux") }

func ownLimits() (oomScore int, openFiles uint64, err error) { return 0, 0, canIsolate() }
