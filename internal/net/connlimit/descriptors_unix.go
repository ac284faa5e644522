//go:build unix

package connlimit

import (
	"errors"

	"golang.org/x/sys/unix"
)

// exhausted reports whether no file descriptor was left, here or in the system.
func exhausted(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE)
}

// descriptors is how many files this process may have open; 0 if unknown. Go
// has raised the soft limit to the hard one.
func descriptors() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}
