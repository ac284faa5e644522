// Package port reserves TCP ports for tests. The port of a closed listener does not stay
// free: the kernel gives it to whoever asks next, such as another package's tests.
package port

import "testing"

// Reserve returns a host:port on loopback that refuses connections unless the test
// listens there, which it may do any number of times. On Linux, the port is not assigned
// to anyone else until the test ends.
func Reserve(t testing.TB) string {
	t.Helper()
	address, err := reserve(t)
	if err != nil {
		t.Fatalf("cannot reserve a port: %v", err)
	}
	return address
}
