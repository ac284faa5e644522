package h2server

import (
	"runtime"
	"runtime/debug"
	"testing"
	"unsafe"
)

// useStack takes about a KiB of the stack for each level.
//
//go:noinline
func useStack(levels int) {
	var frame [1000]byte
	if levels > 1 {
		useStack(levels - 1)
	}
	runtime.KeepAlive(&frame)
}

func TestAGrownStackHasRoomForARequest(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would shrink the stack
	moved := make(chan bool)
	go func() {
		var local byte
		growStack(false)
		before := uintptr(unsafe.Pointer(&local))
		useStack(12)
		moved <- before != uintptr(unsafe.Pointer(&local))
	}()
	if <-moved {
		t.Error("the stack had to grow again")
	}
}
