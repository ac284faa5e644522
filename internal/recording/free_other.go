//go:build !linux && !darwin

package recording

// freeBytes is not known here.
func freeBytes(string) int64 { return -1 }
