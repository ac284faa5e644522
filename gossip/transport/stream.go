package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

func (t *Transport) wrap(conn net.Conn, closed func()) net.Conn {
	return &stream{Conn: conn, meter: t.meter, left: maxStream, closed: sync.OnceFunc(closed)}
}

// stream is a connection from which at most maxStream bytes are read, by one
// goroutine at a time.
type stream struct {
	net.Conn
	meter  Meter
	left   int
	begin  []byte // the first maxPreamble bytes
	closed func()
}

// ErrSilent is returned for a connection that ends before its first byte, such as one from
// kuberelay doctor, a port check, or a peer that has given up. Given io.EOF, memberlist would
// report a connection from a mesh with a different label.
var ErrSilent = errors.New("closed before a byte came")

// Read implements [net.Conn].
func (s *stream) Read(p []byte) (int, error) {
	if s.left <= 0 {
		return 0, fmt.Errorf("more than %d bytes: is larger than limit", maxStream)
	}
	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	if n == 0 && err == io.EOF && s.left == maxStream {
		err = ErrSilent
	}
	s.left -= n
	s.meter.CountBytes("received", TCP, n)
	s.begin = append(s.begin, p[:min(n, maxPreamble-len(s.begin))]...)
	if downgradedStream(s.begin) {
		s.meter.Refuse(RefusedMalformed)
		return 0, errDowngraded
	}
	return n, err
}

// Write implements [net.Conn].
func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.meter.CountBytes("sent", TCP, n)
	return n, err
}

// Close implements [net.Conn].
// CloseWrite ends what this side sends.
func (s *stream) CloseWrite() error {
	if tcp, ok := s.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (s *stream) Close() error {
	s.closed()
	return s.Conn.Close()
}
