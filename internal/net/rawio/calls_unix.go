//go:build unix && (!linux || race)

package rawio

import "syscall"

// These calls are portable, and the race detector knows what they read and write.

// Recv is one read of a socket, for callers that wait for it themselves. p is not empty.
func Recv(fd uintptr, p []byte) (int, error) {
	n, err := syscall.Read(int(fd), p)
	return max(n, 0), err
}

// Send is one write to a socket, like [Recv].
func Send(fd uintptr, p []byte) (int, error) {
	n, err := syscall.Write(int(fd), p)
	return max(n, 0), err
}
