//go:build exact

package sim

import (
	"runtime"
	"runtime/debug"
	"unsafe"
)

// With the tag exact, which needs -ldflags=-checklinkname=0, the runtime draws the same
// for each run of a scenario: which ready case a select takes, in which order a map is
// ranged over and timers of one instant end, and what package math/rand returns.

//go:linkname runtimeGetM runtime.getm
func runtimeGetM() uintptr

//go:linkname runtimeMRandInit runtime.mrandinit
func runtimeMRandInit(m uintptr)

//go:linkname runtimeGlobalRand runtime.globalRand
var runtimeGlobalRand struct {
	lock  uintptr
	seed  [32]byte
	state struct {
		buf     [32]uint64
		seed    [4]uint64
		i, n, c uint32
	}
	init bool
}

// seedRuntime seeds what the runtime draws on this thread, and on those that begin later.
// There is one processor, so others run only after a system call that takes long. Garbage
// is collected between worlds alone.
func seedRuntime(seed uint64) (done func()) {
	runtime.GOMAXPROCS(1)
	runtime.GC()
	percent := debug.SetGCPercent(-1)
	state := &runtimeGlobalRand.state
	state.seed, state.i, state.n, state.c = [4]uint64{seed, 1, 2, 3}, 0, 0, 0
	runtimeMRandInit(runtimeGetM())
	return func() { debug.SetGCPercent(percent) }
}

var _ unsafe.Pointer
