//go:build !race

package rawio

import (
	"os"
	"syscall"
	"testing"
)

// With the race detector, the package's other tests get the portable calls. This one
// runs them on the calls that are released.
func TestReleasedSystemCalls(t *testing.T) {
	t.Run("they are the calls for sockets", func(t *testing.T) {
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
	})
	t.Run("much data arrives whole", TestMoreThanTheKernelHoldsArrivesWhole)
	t.Run("errors are those of package net", TestErrorsAreThoseOfPackageNet)
	t.Run("TryRead does not wait", TestTryReadDoesNotWait)
}
