package listen_test

import (
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// The daemon retries a reload that failed with a *net.OpError. Duplicate needs several file descriptors, so the
// test raises the limit one by one.
func TestDuplicateWithoutFileDescriptorsReturnsAnOpError(t *testing.T) {
	l, _ := socket(t, "tcp", "127.0.0.1:0")
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	setLimit := func(limit uint64) {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit, Max: before.Max}); err != nil {
			t.Fatal(err)
		}
	}
	defer setLimit(before.Cur)
	failures := 0
	for limit := uint64(1); ; limit++ {
		setLimit(limit)
		duplicate, err := listen.Duplicate(l)
		if err == nil {
			duplicate.Close()
			break
		}
		failures++
		if !errors.As(err, new(*net.OpError)) || !errors.Is(err, unix.EMFILE) {
			t.Fatalf("with a limit of %d: %T: %v, want a *net.OpError with EMFILE", limit, err, err)
		}
	}
	if failures == 0 {
		t.Error("Duplicate never ran out of file descriptors")
	}
}
