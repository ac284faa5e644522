//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"syscall"
)

func newNamespace() *syscall.SysProcAttr { return nil }

func openLink(context.Context, int) (io.Closer, error) {
	return nil, errors.New("delaying packets needs Linux")
}
