//go:build unix

package logging

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// writable waits until fd can be written without blocking, and reports whether
// that happened in time. If it cannot be determined, it is true, and the write
// reports any problem.
func writable(fd uintptr, until time.Time) bool {
	for {
		left := max(time.Until(until), 0)
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, int(left/time.Millisecond))
		if !errors.Is(err, unix.EINTR) {
			return n != 0
		}
	}
}
