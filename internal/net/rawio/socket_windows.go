package rawio

import (
	"io"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Of returns a reader and writer that uses c's own methods. If c is not a *net.TCPConn, Of
// returns c itself.
func Of(c net.Conn) io.ReadWriter {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &socket{tcp, raw}
		}
	}
	return c
}

type socket struct {
	io.ReadWriter
	raw syscall.RawConn
}

// TryRead is Read, but returns [syscall.EAGAIN] instead of waiting.
func (s *socket) TryRead(p []byte) (int, error) {
	ready := false
	err := s.raw.Read(func(fd uintptr) (done bool) {
		ready = readable(fd)
		return true
	})
	if err == nil && !ready {
		return 0, syscall.EAGAIN
	}
	return s.Read(p) // also reports a closed connection or an expired deadline
}

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// pollFD is WSAPOLLFD of winsock2.h.
type pollFD struct {
	fd               uintptr
	events, returned int16
}

// readable reports whether a read would not wait: there is data, an end or an error. WSAPoll
// reports the last two without being asked.
func readable(fd uintptr) bool {
	const pollRDNORM = 0x0100
	polled := pollFD{fd: fd, events: pollRDNORM}
	n, _, _ := wsaPoll.Call(uintptr(unsafe.Pointer(&polled)), 1, 0) // after an error, nothing is known
	return int32(n) > 0
}
