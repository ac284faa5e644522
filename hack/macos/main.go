// Macos writes an overlay with which the go command on Linux builds a module as it would on macOS:
//
//	go run . MODULE DIRECTORY
//	go test -overlay=DIRECTORY/overlay.json ./...
//
// The overlay selects the files of macOS, and replaces the expressions that substitutes lists.
// Dependencies and the standard library stay those of Linux.
package main

import (
	"fmt"
	"os"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: macos MODULE DIRECTORY")
		os.Exit(2)
	}
	if err := writeOverlay(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "macos:", err)
		os.Exit(1)
	}
}
