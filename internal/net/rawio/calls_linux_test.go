//go:build !race

package rawio

import (
	"os"
	"syscall"
	"testing"
)

// With the race detector, the package uses the portable calls instead.
func TestTheSystemCallsAreThoseForSockets(t *testing.T) {
	file, err := os.OpenFile(os.DevNull, os.O_RDWR, 0) // read and write would succeed
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for name, call := range map[string]func(uintptr, []byte) (int, error){"recv": Recv, "send": Send} {
		if n, err := call(file.Fd(), make([]byte, 1)); n != 0 || err != syscall.ENOTSOCK {
			t.Errorf("%s on a file: %d bytes, %v; want %v", name, n, err, syscall.ENOTSOCK)
		}
	}
}
