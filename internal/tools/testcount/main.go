// Testcount reads the events of one or several runs of go test -json and prints
// a summary: a line for each package, failures in full, and at the end
//
//	1234 passed, 0 failed, 0 skipped
//
// After go test -cover it also reports how much of each package its own tests cover,
// and fails if that is too little for a package of the product.
//
// Every half minute it reports progress, since packages and builds can take
// several minutes. It exits with 1 if anything failed, or nothing ran,
// or a package has passed without running or skipping any of its tests.
//
// gotestsum prints nothing while a package runs, and counts a test in addition
// to its subtests.
package main

import (
	"fmt"
	"os"
	"time"
)

// progress is how often a line reports progress.
const progress = 30 * time.Second

func main() {
	c := newCounter(os.Stdout)
	if err := c.read(os.Stdin, time.Tick(progress)); err != nil {
		fmt.Fprintln(os.Stderr, "testcount:", err)
		os.Exit(1)
	}
	if !c.summary() {
		os.Exit(1)
	}
}
