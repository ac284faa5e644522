package listen_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

func TestASocketIsMadeAnew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := listen.Listen(t.Context(), listen.Unix(path), listen.Options{SocketMode: 0o660})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	keep := func(after error, restored, fails bool) {
		t.Helper()
		if got, err := listen.Keep(t.Context(), l, 0o660); after != nil || got != restored || (err != nil) != fails {
			t.Fatalf("after %v, Keep() = %v, %v", after, got, err)
		}
	}
	accepted := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			err = c.Close()
		}
		accepted <- err
	}()
	group := os.Getegid()
	if os.Geteuid() == 0 {
		group = 4242
	}
	keep(errors.Join(os.Chown(path, -1, group), os.Chmod(path, 0o600)), false, false)
	keep(os.Chmod(path, 0o400), true, false)
	keep(errors.Join(os.Remove(path), os.WriteFile(path, nil, 0o600)), false, true)
	keep(os.Remove(path), true, false)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o660 || int(info.Sys().(*syscall.Stat_t).Gid) != group {
		t.Errorf("the new socket is %+v (%v)", info, err)
	}
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(<-accepted, c.Close()); err != nil {
		t.Errorf("the Accept that waited: %v", err)
	}
	keep(l.Close(), false, false)
	if _, err := os.Stat(path); err == nil {
		t.Error("a closed socket has a file")
	}
}

func TestADeletedSocketOfSystemdIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	original, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer original.Close()
	opened, err := listen.Inherited{"api": {original}}.Listen(t.Context(), "systemd:api", listen.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer opened[0].Close()
	if _, err := listen.Keep(t.Context(), opened[0], 0); errors.Join(err, os.Remove(path)) != nil {
		t.Fatal(err)
	}
	if _, err := listen.Keep(t.Context(), opened[0], 0); err == nil || !strings.Contains(err.Error(), "restart its socket unit") {
		t.Errorf("Keep() = %v", err)
	}
}

func TestProbe(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for address, good := range map[string]bool{taken.Addr().String(): true, "192.0.2.1:8443": false, "8443": false} {
		if _, err := listen.Probe(t.Context(), address); (err == nil) != good {
			t.Errorf("%s: %v", address, err)
		}
	}
}
