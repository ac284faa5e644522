// Package proxyheader reads the header with which a load balancer names the source of a connection:
// https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt, versions 1 and 2.
package proxyheader

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/pires/go-proxyproto"
)

// Lengths in bytes.
const (
	maxV1   = 107  // the whole line of version 1
	fixedV2 = 16   // the fixed part of version 2, which ends with the length of the variable part
	maxV2   = 4096 // the variable part of version 2
)

// Conn is a TCP connection whose header has been read.
type Conn struct {
	*net.TCPConn
	Source net.Addr
}

// RemoteAddr returns the source that the header has named.
func (c *Conn) RemoteAddr() net.Addr { return c.Source }

// MissingError means that a connection does not begin with a PROXY header.
type MissingError struct{ Start [5]byte }

func (*MissingError) Error() string { return "the connection does not begin with a PROXY header" }

// ErrLeft means that a connection was closed before its first byte, as by a health check.
var ErrLeft = errors.New("the connection was closed without a byte")

// Begins reports whether the first bytes of a connection are those of a header.
func Begins(start [5]byte) bool {
	return bytes.HasPrefix(proxyproto.SIGV1, start[:]) || bytes.HasPrefix(proxyproto.SIGV2, start[:])
}

// Read reads a header and no byte after it, so that the rest can be read from the socket itself. The
// source is nil if the header has no TCP address, as for the load balancer's own connections.
func Read(r io.Reader) (source *net.TCPAddr, err error) {
	var start [5]byte
	n, err := io.ReadFull(r, start[:])
	if timeout, _ := errors.AsType[net.Error](err); n == 0 && (timeout == nil || !timeout.Timeout()) {
		return nil, ErrLeft
	}
	if err == nil && !Begins(start) {
		return nil, &MissingError{start}
	}
	raw := start[:]
	more := func(n int) {
		raw = append(raw, make([]byte, n)...)
		if err == nil {
			_, err = io.ReadFull(r, raw[len(raw)-n:])
		}
	}
	if bytes.Equal(raw, proxyproto.SIGV1) {
		for err == nil && raw[len(raw)-1] != '\n' && len(raw) < maxV1 {
			more(1)
		}
	} else {
		more(fixedV2 - len(raw))
		length := int(binary.BigEndian.Uint16(raw[fixedV2-2:]))
		if length > maxV2 {
			return nil, fmt.Errorf("the PROXY header has %d bytes, more than %d", length, maxV2)
		}
		more(length)
	}
	if err != nil {
		return nil, fmt.Errorf("the PROXY header is incomplete: %w", err)
	}
	h, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(raw), len(raw)))
	if err != nil {
		return nil, errors.New("the PROXY header is malformed") // the library's error may quote it
	}
	if h.Command.IsProxy() {
		source, _ = h.SourceAddr.(*net.TCPAddr)
	}
	return source, nil
}
