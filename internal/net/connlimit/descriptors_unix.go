//go:build unix

package connlimit

import "golang.org/x/sys/unix"

// descriptors is how many files this process may have open; 0 if unknown. Go
// has raised the soft limit to the hard one.
func descriptors() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}
