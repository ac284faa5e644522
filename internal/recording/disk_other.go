//go:build !linux

package recording

import "os"

// freeBytes returns -1: the free space is unknown on this platform.
func freeBytes(string) int64 { return -1 }

// startWriting does nothing on this platform, where the next sync writes all the data.
func startWriting(*os.File) {}
