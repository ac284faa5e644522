//go:build unix && (!linux || race)

package rawio

import "syscall"

// These calls are portable, and the race detector knows what they read and write.

func recv(fd uintptr, p []byte) (int, error) {
	n, err := syscall.Read(int(fd), p)
	return max(n, 0), err
}

func send(fd uintptr, p []byte) (int, error) {
	n, err := syscall.Write(int(fd), p)
	return max(n, 0), err
}
