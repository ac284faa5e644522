//go:build unix

package listen_test

import (
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// An Accept that begins while its socket is blocking waits in the kernel, and Close then waits for it.
func TestAnInheritedSocketNeverBecomesBlocking(t *testing.T) {
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		t.Run(network, func(t *testing.T) {
			l, _ := socket(t, network, address)
			in := listen.Inherited{"x": {l}}
			wasBlocking := watchForBlocking(t, l)
			for range 5000 {
				opened, err := in.Listen(t.Context(), "systemd:x", listen.Options{})
				if err != nil {
					t.Fatal(err)
				}
				opened[0].Close()
				if wasBlocking.Load() {
					t.Fatal("the socket was blocking while another listener was opened on it")
				}
			}
		})
	}
}

// watchForBlocking reads the flags of l's socket in a loop until the test ends. The result becomes true once they
// lack O_NONBLOCK.
func watchForBlocking(t *testing.T, l net.Listener) *atomic.Bool {
	t.Helper()
	raw, err := l.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var wasBlocking atomic.Bool
	read := func(fd uintptr) {
		for t.Context().Err() == nil {
			flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
			if err != nil {
				t.Error(err)
				return
			}
			if flags&unix.O_NONBLOCK == 0 {
				wasBlocking.Store(true)
			}
		}
	}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if err := raw.Control(read); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(watcher.Wait)
	return &wasBlocking
}
