// Command locks reports what a program must not do while it holds a mutex: call
// a func from another package, lock the same mutex again, or lock mutexes in an
// order that another part of the program reverses.
//
// It reads the packages of one module, without their tests, and follows calls
// from the place where a mutex is locked through static calls, interfaces and
// stored funcs. It knows a mutex by the field that holds it, not by the object:
// two clusters' mutexes are one to it. What it cannot see:
//
//   - locks inside dependencies and the standard library, and what these call
//     back through interfaces, other than by the functions in callback.go;
//   - funcs that go through channels, and reflection;
//   - waits other than for a mutex: channels, wait groups, conditions.
//
// Usage:
//
//	go run ./locks DIRECTORY [PACKAGES]
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: locks DIRECTORY [PACKAGES]")
		os.Exit(2)
	}
	patterns := os.Args[2:]
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	p, err := load(os.Args[1], patterns)
	if err != nil {
		fmt.Fprintln(os.Stderr, "locks:", err)
		os.Exit(2)
	}
	found := p.check(operations)
	base, _ := filepath.Abs(os.Args[1])
	for _, f := range found {
		fmt.Println(f.text(base))
	}
	if len(found) > 0 {
		fmt.Printf("locks: %d findings. Call the func after the unlock, or from a goroutine of its own.\n", len(found))
		os.Exit(1)
	}
}
