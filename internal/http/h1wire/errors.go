package h1wire

import (
	"errors"
	"fmt"
	"io"
	"net"
)

// ErrMalformed is in the chain when a message violates RFC 9112, or a limit on its size.
var ErrMalformed = errors.New("malformed HTTP response")

// Malformed returns an [ErrMalformed] that quotes the start of value.
func Malformed(what, value string) error {
	return fmt.Errorf("%w: %s %q", ErrMalformed, what, value[:min(len(value), 80)])
}

// UnexpectedEOF replaces io.EOF, for a read in the middle of a message.
func UnexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// ErrWouldBlock is what a socket in probe mode returns when no data has arrived. It claims to be temporary
// because crypto/tls makes every other read error permanent.
var ErrWouldBlock net.Error = wouldBlock{}

type wouldBlock struct{}

func (wouldBlock) Error() string   { return "nothing to read" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }
