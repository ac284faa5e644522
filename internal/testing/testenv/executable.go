package testenv

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Executable returns a copy of the test binary that kuberelay accepts as a plugin: the original is
// in the user's TMPDIR, which others may be able to write. Without [Isolate], or if no copy can be
// made, it returns the original.
func Executable() string { return executable() }

var executable = sync.OnceValue(func() string {
	original := os.Args[0]
	content, err := os.ReadFile(original)
	// A child that inherited the open file would keep it from being started: https://go.dev/issue/22315.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path := filepath.Join(home, filepath.Base(original))
	if home == "" || err != nil || os.WriteFile(path, content, 0o755) != nil {
		return original
	}
	return path
})
