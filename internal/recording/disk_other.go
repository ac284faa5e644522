//go:build !linux

package recording

import "os"

// freeBytes is not known here.
func freeBytes(string) int64 { return -1 }

// startWriting leaves it all to the sync.
func startWriting(*os.File) {}
