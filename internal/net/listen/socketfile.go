package listen

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"sync"
)

// Keep ensures that clients can still reach l, if l is a Unix socket of this package with a file. It
// recreates a deleted socket with the given mode and its former group, and then reports restored. Open
// connections are not affected. An error says why clients cannot connect: Keep never removes another file or
// another process's socket.
func Keep(ctx context.Context, l net.Listener, mode fs.FileMode) (restored bool, err error) {
	switch l := l.(type) {
	case *boundListener:
		return Keep(ctx, l.Listener, mode)
	case *unixListener:
		return l.keep(ctx, mode)
	case *inheritedSocket:
		if !isFile(l.path, l.info) {
			return false, errors.New("the socket that systemd created was deleted or replaced: restart its socket unit and kuberelay")
		}
	}
	return false, nil
}

// Chmod changes the mode of a Unix socket's file, if [Listen] has created it. An inherited socket keeps the mode
// of its unit.
func Chmod(l net.Listener, mode fs.FileMode) error {
	switch l := l.(type) {
	case *boundListener:
		return Chmod(l.Listener, mode)
	case *unixListener:
		return os.Chmod(l.path, orDefault(mode))
	}
	return nil
}

// isFile reports whether path still names the file that info describes.
func isFile(path string, info fs.FileInfo) bool {
	current, err := os.Lstat(path)
	return err == nil && os.SameFile(current, info)
}

// unixListener is a Unix socket in the file system. While a socket is open, its inode cannot be
// reused, so comparing files is reliable.
type unixListener struct {
	path string

	mu     sync.Mutex // guards what follows
	socket *net.UnixListener
	info   fs.FileInfo // of the socket's file, as last seen
	closed bool
}

func (l *unixListener) current() *net.UnixListener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.socket
}

func (l *unixListener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

// Accept continues on the new socket if [Keep] replaces the current one.
func (l *unixListener) Accept() (net.Conn, error) {
	for {
		socket := l.current()
		if c, err := socket.Accept(); err == nil || socket == l.current() {
			return c, err
		}
	}
}

// Close removes the socket's file, unless the path now holds another one.
func (l *unixListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && isFile(l.path, l.info) {
		_ = os.Remove(l.path) // At worst the next start removes it.
	}
	l.closed = true
	return l.socket.Close()
}

func (l *unixListener) keep(ctx context.Context, mode fs.FileMode) (restored bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false, nil
	}
	if current, err := os.Lstat(l.path); err == nil && os.SameFile(current, l.info) {
		l.info = current
		if current.Mode()&0o222 != 0 || orDefault(mode)&0o222 == 0 { // any other mode is an operator's choice
			return false, nil
		}
		err := os.Chmod(l.path, orDefault(mode)) // connecting requires write permission
		return err == nil, err
	}
	socket, info, err := bindUnix(ctx, l.path, mode, l.info)
	if err != nil {
		return false, err
	}
	_ = l.socket.Close() // no client can reach it any more
	l.socket = socket
	l.info = info
	return true, nil
}

// inheritedSocket is a Unix socket whose file belongs to systemd.
type inheritedSocket struct {
	net.Listener
	path string
	info fs.FileInfo
}

// trackSocketFile wraps an inherited socket so that [Keep] notices when its file is gone. It returns l
// unchanged if the file is not visible, as in a sandbox.
func trackSocketFile(l net.Listener) net.Listener {
	if addr, ok := l.Addr().(*net.UnixAddr); ok {
		if info, err := os.Lstat(addr.Name); err == nil {
			return &inheritedSocket{l, addr.Name, info}
		}
	}
	return l
}
