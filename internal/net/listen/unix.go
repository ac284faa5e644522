package listen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// The deadlines for checking whether a process listens on a socket, and for
// waiting for another process that checks the same.
const (
	responseTimeout = time.Second
	lockTimeout     = 3 * time.Second
)

// listenUnix opens the Unix socket whose address follows "unix:".
//
// The socket file of an ended process is removed. A socket that is in use, or
// any other file, is not: both are "address already in use". Processes that do
// this at the same time take turns.
func listenUnix(ctx context.Context, address string, o Options) (net.Listener, error) {
	path, hasSlashes := strings.CutPrefix(address, "//")
	switch {
	case hasSlashes && !strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "@"), path == "":
		return nil, fmt.Errorf("listen unix: address unix:%s: want unix:///absolute/path, unix:relative/path or unix:@name", address)
	case strings.HasPrefix(path, "@"):
		return new(net.ListenConfig).Listen(ctx, "unix", path)
	}
	socket, info, err := bindUnix(ctx, path, o.SocketMode, nil)
	if err != nil {
		return nil, err
	}
	return &unixListener{path: path, socket: socket, info: info}, nil
}

func orDefault(mode fs.FileMode) fs.FileMode { return cmp.Or(mode.Perm(), DefaultSocketMode) }

// bindUnix creates a socket at path. former is the file of the socket being replaced, or nil.
func bindUnix(ctx context.Context, path string, mode fs.FileMode, former fs.FileInfo) (*net.UnixListener, fs.FileInfo, error) {
	mode = orDefault(mode)
	unlock, err := lockDir(ctx, filepath.Dir(path))
	if err != nil {
		return nil, nil, fmt.Errorf("listen unix %s: %w", path, err)
	}
	defer unlock()
	if err := removeStale(ctx, path); err != nil {
		return nil, nil, err
	}
	config := net.ListenConfig{Control: socketMode(mode)}
	l, err := config.Listen(ctx, "unix", path)
	if err != nil {
		return nil, nil, explainBind(err, path)
	}
	ul := l.(*net.UnixListener)
	ul.SetUnlinkOnClose(false) // It would unlink whatever is at the path at that time.
	info, err := chmod(path, mode)
	if err != nil {
		return nil, nil, errors.Join(err, ul.Close(), os.Remove(path))
	}
	if former != nil {
		copyGroup(path, info, former)
	}
	return ul, info, nil
}

// maxSocketPath is the longest path of a Unix socket in bytes: 107 on Linux, and 103 on macOS.
const maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1

// explainBind adds the likely cause to an error of bind.
func explainBind(err error, path string) error {
	dir := filepath.Dir(path)
	switch {
	case errors.Is(err, syscall.EINVAL):
		return fmt.Errorf("%w (the path of a Unix socket has at most %d bytes, this one %d)", err, maxSocketPath, len(path))
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w (directory %s is missing: create it, or have systemd do it with RuntimeDirectory=)", err, dir)
	case neterr.Of(err) == neterr.Denied:
		return fmt.Errorf("%w (the process's user must have write permission on directory %s)", err, dir)
	}
	return err
}

// chmod restores the permissions that the process's umask removed from mode.
func chmod(path string, mode fs.FileMode) (fs.FileInfo, error) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Perm() == mode {
		return info, err
	}
	return info, os.Chmod(path, mode)
}

// removeStale removes a socket at path that refuses connections, which means
// that no process has it open.
func removeStale(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type() != fs.ModeSocket {
		return nil // Binding will report any problem.
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "unix", path)
	switch {
	case err == nil:
		c.Close()
		return inUse(path, "another process listens on it: stop that one, or choose another path")
	case neterr.Of(err) == neterr.Refused:
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("listen unix %s: remove the socket of an ended process: %w", path, err)
		}
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return inUse(path, fmt.Sprintf("cannot tell whether a process has it open (%v): remove the file if none does", err))
}

func inUse(path, why string) error {
	return &net.OpError{
		Op: "listen", Net: "unix", Addr: &net.UnixAddr{Name: path, Net: "unix"},
		Err: fmt.Errorf("%w (%s)", os.NewSyscallError("bind", syscall.EADDRINUSE), why),
	}
}
