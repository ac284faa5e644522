package listen_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

func TestAbstractSocket(t *testing.T) {
	name := fmt.Sprintf("@kuberelay-test-%d", os.Getpid())
	for _, address := range []string{"unix:" + name, "unix://" + name, listen.Unix(name)} {
		l := open(t, address, listen.Options{})
		if got := l.Addr().String(); got != name {
			t.Errorf("listens on %q, want %q", got, name)
		}
		connect(t, l)
		if _, err := listen.Listen(t.Context(), address, listen.Options{}); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second Listen(%q): %v, want address already in use", address, err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKeepAlive(t *testing.T) {
	for period, want := range map[time.Duration]int{0: 15, 7 * time.Second: 7, -1: 0} {
		_, server := connect(t, open(t, "127.0.0.1:0", listen.Options{KeepAlive: period}))
		if got := keepAlive(t, server); got != want {
			t.Errorf("KeepAlive %v: a probe every %d s, want %d", period, got, want)
		}
	}
}

func TestAListenerThatReplacesAnotherSendsKeepAlives(t *testing.T) {
	old := open(t, "127.0.0.1:0", listen.Options{MaxConnections: -1})
	l, err := listen.Listen(t.Context(), old.Addr().String(), listen.Options{}, old)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	old.Close()
	if _, server := connect(t, l); keepAlive(t, server) != 15 {
		t.Errorf("a probe every %d s, want 15", keepAlive(t, server))
	}
}

// keepAlive returns a connection's probe interval in seconds, 0 for no probes.
func keepAlive(t *testing.T, c net.Conn) int {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var on, idle, interval int
	var errs [3]error
	if err := raw.Control(func(fd uintptr) {
		on, errs[0] = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE)
		idle, errs[1] = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
		interval, errs[2] = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL)
	}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	if on == 0 {
		return 0
	}
	if idle != interval {
		t.Errorf("first probe after %d s, others after %d", idle, interval)
	}
	return interval
}

// The peer of a multipath connection cannot be identified.
func TestClientsOfMultipathTCPFallBack(t *testing.T) {
	l := open(t, "127.0.0.1:0", listen.Options{MaxConnections: -1})
	d := new(net.Dialer)
	d.SetMultipathTCP(true)
	client, err := d.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if multipath, err := server.(*net.TCPConn).MultipathTCP(); multipath || err != nil {
		t.Errorf("the connection is multipath TCP: %v, %v", multipath, err)
	}
	if _, err := io.WriteString(client, "x"); err != nil {
		t.Error(err)
	}
	if _, err := io.ReadFull(server, make([]byte, 1)); err != nil {
		t.Error(err)
	}
}

// Its process may be busy, or stopped.
func TestSocketWithAFullQueueIsLeftAlone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrUnix{Name: path}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	before, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = listen.Listen(t.Context(), listen.Unix(path), listen.Options{SocketMode: 0o666})
	if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), "cannot tell whether a process has it open") {
		t.Errorf("Listen: %v, want address already in use", err)
	}
	if after, err := os.Lstat(path); err != nil || !os.SameFile(before, after) {
		t.Errorf("the file was changed: %v", err)
	}
}

// lockFile is where this user's processes lock a directory.
func lockFile(dir string) string {
	return filepath.Join(dir, fmt.Sprintf(".kuberelay-%d.lock", os.Geteuid()))
}

// hold keeps a file or directory locked until the test ends, which any user who
// can open it may do.
func hold(t *testing.T, path string, flags int, mode os.FileMode) {
	t.Helper()
	f, err := os.OpenFile(path, flags, mode)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := errors.Join(f.Chmod(mode), unix.Flock(int(f.Fd()), unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
}

// Every local user can read /run/kuberelay, and so lock it, or leave a file in
// /tmp.
func TestOtherUsersCannotKeepASocketFromOpening(t *testing.T) {
	for name, locked := range map[string]func(dir string){
		"the directory":    func(dir string) { hold(t, dir, os.O_RDONLY, 0o755) },
		"a file of theirs": func(dir string) { hold(t, lockFile(dir), os.O_RDWR|os.O_CREATE, 0o666) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			locked(dir)
			l, err := listen.Listen(t.Context(), listen.Unix(filepath.Join(dir, "s")), listen.Options{})
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
		})
	}
}

// A process of the same user may be stopped.
func TestLockOfAnotherProcessIsNotWaitedForForever(t *testing.T) {
	dir := t.TempDir()
	path := lockFile(dir)
	hold(t, path, os.O_RDWR|os.O_CREATE, 0o600)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := listen.Listen(ctx, listen.Unix(filepath.Join(dir, "s")), listen.Options{})
	want := fmt.Sprintf("listen unix %s/s: another process of this user holds the lock on %s (see fuser %s)", dir, path, path)
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

func TestNoLockFileIsLeftBehind(t *testing.T) {
	dir := t.TempDir()
	l, err := listen.Listen(t.Context(), listen.Unix(filepath.Join(dir, "s")), listen.Options{})
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left in the directory: %v, %v", left, err)
	}
}
