package hangup

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Poller watches connections. The zero value is ready; from the first connection
// until [Poller.Close] it has a file descriptor and a goroutine. It is safe for
// concurrent use.
type Poller struct {
	running sync.WaitGroup

	mu      sync.Mutex // guards what follows
	epoll   *os.File   // nil before the first connection
	fd      int        // of epoll
	stop    func()     // keeps the goroutine from starting again after a panic
	closed  bool
	last    uint64            // the latest key: descriptors are reused, keys are not
	watched map[uint64]func() // by key
}

var pollGuard = guard.At("clients' hang-ups")

// Watch calls f once when the peer has closed c or its sending half, or when c
// breaks, even if there are unread bytes. f must not block. Call forget when c is
// closed or no longer matters; a call of f that has begun may still be running then.
//
// It returns nil if c cannot be watched: it is not a socket, the system has run out of resources, or the
// poller is closed.
func (p *Poller) Watch(c net.Conn, f func()) (forget func()) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	var key uint64
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { key = p.add(int(fd), f) }) // on error, there is no key
	}
	if key == 0 {
		return nil
	}
	return func() { p.take(key) } // the kernel forgets a socket when it is closed
}

// add starts watching a socket, and returns its key, or 0 on failure.
func (p *Poller) add(socket int, f func()) (key uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return 0
	}
	if p.epoll == nil && !p.open() {
		return 0
	}
	p.last++
	event := unix.EpollEvent{Events: unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(p.last), Pad: int32(p.last >> 32)}
	if unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, socket, &event) != nil {
		return 0
	}
	p.watched[p.last] = f
	return p.last
}

// take forgets a connection, and returns its func; nil if it was forgotten before.
func (p *Poller) take(key uint64) func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.watched[key]
	delete(p.watched, key)
	return f
}

// open starts the poller. Its descriptor is watched by the runtime's own poller, so
// that waiting takes no thread. mu is held.
func (p *Poller) open() bool {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return false
	}
	_ = unix.SetNonblock(fd, true) // on error, SetDeadline fails below
	epoll := os.NewFile(uintptr(fd), "epoll")
	raw, err := epoll.SyscallConn()
	if err != nil || epoll.SetDeadline(time.Time{}) != nil { // the runtime does not watch it
		epoll.Close()
		return false
	}
	ctx, stop := context.WithCancel(context.Background())
	p.epoll = epoll
	p.fd = fd
	p.stop = stop
	p.watched = make(map[uint64]func())
	pollGuard.GoLoopIn(ctx, &p.running, func() { _ = raw.Read(p.report) }) // until it is closed
	return true
}

// report calls the funcs of all connections that have ended by now.
func (p *Poller) report(fd uintptr) (done bool) {
	var events [64]unix.EpollEvent
	for {
		n, err := unix.EpollWait(int(fd), events[:], 0)
		if n <= 0 && err != unix.EINTR {
			return false
		}
		for _, e := range events[:max(n, 0)] {
			if f := p.take(uint64(uint32(e.Pad))<<32 | uint64(uint32(e.Fd))); f != nil {
				pollGuard.Do(f) // a panic must not lose the remaining events, which are reported only once
			}
		}
	}
}

// Close stops watching, and waits for the goroutine to end.
func (p *Poller) Close() {
	p.mu.Lock()
	epoll := p.epoll
	stop := p.stop
	p.epoll = nil
	p.closed = true
	p.mu.Unlock()
	if epoll != nil {
		stop()
		epoll.Close()
		p.running.Wait()
	}
}
