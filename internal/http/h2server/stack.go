package h2server

import "runtime"

// growStack makes the goroutine's stack as large as a proxied request needs, which is 16 KiB. Each request
// has a new goroutine, whose stack would otherwise be doubled three times. A doubling adjusts every frame, so
// it is cheapest while the stack is still shallow.
//
// The argument is always false: the frame has to fit, but need not be cleared.
//
//go:noinline
func growStack(use bool) {
	if use {
		var frame [8 << 10]byte
		runtime.KeepAlive(&frame)
	}
}
