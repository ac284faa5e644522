package duplex

import (
	"cmp"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

const (
	bufferSize = 32 << 10
	pipeSize   = 256 << 10
	// maxPipes bounds the descriptors that slow readers can hold. Further directions use buffers.
	maxPipes = 16
)

var (
	buffers    = sync.Pool{New: func() any { return new([bufferSize]byte) }}
	pipes      sync.Pool // of empty *pipe
	pipesInUse atomic.Int32
)

// sockets is one direction between two sockets. It has a buffer or a pipe only while bytes are
// on their way.
type sockets struct {
	from, to syscall.RawConn
	arrived  func()
	bulk     bool // the last read was large; for small ones, splice costs more than a copy

	buffer        *[bufferSize]byte
	pipe          *pipe
	read, written int
	err           error
	receive, send func(fd uintptr) bool // made once: a method value allocates
}

// betweenSockets returns nil unless both connections are bare sockets: a wrapper may hold buffered bytes.
func betweenSockets(from, to net.Conn, arrived func()) mover {
	s := &sockets{from: rawOf(from), to: rawOf(to), arrived: arrived}
	if s.from == nil || s.to == nil {
		return nil
	}
	s.receive = s.tryRead
	s.send = s.tryWrite
	return s.move
}

func rawOf(c net.Conn) syscall.RawConn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, _ := tcp.SyscallConn() // nil after an error
	return raw
}

func (s *sockets) move() (int, error) {
	defer s.release()
	s.read = 0
	s.written = 0
	if err := s.from.Read(s.receive); err != nil || s.err != nil {
		return 0, cmp.Or(err, s.err)
	}
	if s.read == 0 {
		return 0, io.EOF
	}
	s.arrived()
	s.bulk = s.read >= bufferSize
	err := s.to.Write(s.send)
	return s.written, cmp.Or(err, s.err)
}

// tryRead reports false if the socket has nothing yet.
func (s *sockets) tryRead(fd uintptr) bool {
	if s.bulk {
		s.pipe = takePipe()
	}
	if s.pipe == nil {
		s.buffer, _ = buffers.Get().(*[bufferSize]byte)
	}
	s.read, s.err = ignoringEINTR(func() (int, error) {
		if s.pipe != nil {
			return splice(int(fd), s.pipe.ends[1], pipeSize)
		}
		return rawio.Recv(fd, s.buffer[:])
	})
	if errors.Is(s.err, unix.EAGAIN) {
		s.release()
		return false
	}
	return true
}

// tryWrite reports false if the socket has no room for the rest yet.
func (s *sockets) tryWrite(fd uintptr) bool {
	for s.err = nil; s.written < s.read && s.err == nil; {
		var n int
		n, s.err = ignoringEINTR(func() (int, error) {
			if s.pipe != nil {
				return splice(s.pipe.ends[0], int(fd), s.read-s.written)
			}
			return rawio.Send(fd, s.buffer[s.written:s.read])
		})
		s.written += n
	}
	return !errors.Is(s.err, unix.EAGAIN)
}

func (s *sockets) release() {
	if s.buffer != nil {
		buffers.Put(s.buffer)
	}
	if s.pipe != nil {
		s.pipe.release(s.written == s.read)
	}
	s.buffer = nil
	s.pipe = nil
}

func ignoringEINTR(call func() (int, error)) (int, error) {
	for {
		if n, err := call(); !errors.Is(err, unix.EINTR) {
			return n, err
		}
	}
}

// splice never blocks, so it bypasses the scheduler as package rawio does.
func splice(from, to, size int) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(size), unix.SPLICE_F_MOVE|unix.SPLICE_F_NONBLOCK)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// pipe is closed when the garbage collector takes it from the pool.
type pipe struct {
	ends    [2]int
	cleanup runtime.Cleanup
}

// takePipe returns an empty pipe, or nil if none is available.
func takePipe() *pipe {
	if pipesInUse.Add(1) <= maxPipes {
		if p, ok := pipes.Get().(*pipe); ok {
			return p
		}
		if p := new(pipe); unix.Pipe2(p.ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) == nil {
			_, _ = unix.FcntlInt(uintptr(p.ends[0]), unix.F_SETPIPE_SZ, pipeSize) // a smaller one works too
			p.cleanup = runtime.AddCleanup(p, closePipe, p.ends)
			return p
		}
	}
	pipesInUse.Add(-1)
	return nil
}

// release returns an empty pipe to the pool. It closes any other pipe, whose bytes must never reach another
// connection.
func (p *pipe) release(empty bool) {
	pipesInUse.Add(-1)
	if empty {
		pipes.Put(p)
		return
	}
	p.cleanup.Stop()
	closePipe(p.ends)
}

func closePipe(ends [2]int) {
	_ = unix.Close(ends[0]) // nothing is left to do about an error
	_ = unix.Close(ends[1])
}

// Unsent returns how many bytes the peer's machine has not acknowledged. It returns 0 if the
// connection has ended, or if the system cannot tell.
func Unsent(c net.Conn) (n int) {
	for layer := range rawio.Layers(c) {
		socket, ok := layer.(syscall.Conn)
		if !ok {
			continue
		}
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				if _, err := unix.Getpeername(int(fd)); err == nil { // the count stays after a reset
					n, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
				}
			})
		}
		break
	}
	return n
}
