package filestate

import (
	"os"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Exists reports whether a path exists, without following a final symlink.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Content returns nil unless path is a readable regular file.
func Content(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := bounded.ReadFile(path)
	return text
}
