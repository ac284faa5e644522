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
	watched map[uint64]*Watch // by key
}

// Watch is a connection in a [Poller]. It is safe for concurrent use.
type Watch struct {
	poller *Poller
	socket syscall.RawConn
	key    uint64
	hungUp func()
	input  func() // guarded by the poller's mu; see [Watch.OnInput]
}

var pollGuard = guard.At("clients' hang-ups")

// Watch calls hungUp once when the peer has closed c or its sending half, or when c
// breaks, even if there are unread bytes. hungUp must not block.
//
// It returns nil if c cannot be watched: it is not a socket, the system has run out of resources, or the
// poller is closed.
func (p *Poller) Watch(c net.Conn, hungUp func()) *Watch {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	w := &Watch{poller: p, hungUp: hungUp}
	added := false
	if raw, err := socket.SyscallConn(); err == nil {
		w.socket = raw
		_ = raw.Control(func(fd uintptr) { added = p.add(int(fd), w) }) // on error, nothing was added
	}
	if !added {
		return nil
	}
	return w
}

// OnInput calls f once when the socket has unread bytes, unless a hang-up is reported instead. f must not block.
// A second call replaces f.
func (w *Watch) OnInput(f func()) { w.replaceInput(f) }

// Forget is called when the connection is closed or no longer matters. A func that has begun may still be
// running then.
func (w *Watch) Forget() {
	p := w.poller
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watched, w.key) // the kernel forgets a socket when it is closed
}

// replaceInput sets the func for input, which may be nil, and returns the previous one. It also enables the
// socket, which the kernel disables after each event.
func (w *Watch) replaceInput(f func()) (previous func()) {
	p := w.poller
	// Control keeps the descriptor from being reused. It fails if the socket is closed.
	_ = w.socket.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.closed || p.watched[w.key] == nil {
			return
		}
		previous = w.input
		w.input = f
		_ = unix.EpollCtl(p.fd, unix.EPOLL_CTL_MOD, int(fd), w.event()) // cannot fail for a socket that was added
	})
	return previous
}

// event returns what the kernel has to report next. The poller's mu is held.
func (w *Watch) event() *unix.EpollEvent {
	event := &unix.EpollEvent{Events: unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(w.key), Pad: int32(w.key >> 32)}
	if w.input != nil {
		event.Events |= unix.EPOLLIN
	}
	return event
}

// add starts watching a socket, and reports whether it could.
func (p *Poller) add(socket int, w *Watch) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	if p.epoll == nil && !p.open() {
		return false
	}
	p.last++
	w.key = p.last
	if unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, socket, w.event()) != nil {
		return false
	}
	p.watched[w.key] = w
	return true
}

// take returns the func to call for an event; nil if there is none. A hang-up is a connection's last event.
func (p *Poller) take(e unix.EpollEvent) func() {
	p.mu.Lock()
	w := p.watched[uint64(uint32(e.Pad))<<32|uint64(uint32(e.Fd))]
	p.mu.Unlock()
	if w == nil {
		return nil
	}
	if e.Events == unix.EPOLLIN {
		return w.replaceInput(nil)
	}
	w.Forget()
	return w.hungUp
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
	p.watched = make(map[uint64]*Watch)
	pollGuard.GoLoopIn(ctx, &p.running, func() { _ = raw.Read(p.report) }) // until it is closed
	return true
}

// report calls the funcs of all connections that have an event by now.
func (p *Poller) report(fd uintptr) (done bool) {
	var events [64]unix.EpollEvent
	for {
		n, err := unix.EpollWait(int(fd), events[:], 0)
		if n <= 0 && err != unix.EINTR {
			return false
		}
		for _, e := range events[:max(n, 0)] {
			if f := p.take(e); f != nil {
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
