package rawio

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// recordSize is the maximum payload of a TLS record. crypto/tls makes one write for each.
	recordSize = 16 << 10
	// maxHeld is the size from which held records are sent. It bounds the memory for a peer that does not read.
	maxHeld = 4 * recordSize
)

// Records is a writer below TLS that sends the records of one [WriteRecords] with few system calls.
type Records struct {
	to       io.Writer
	expected atomic.Int64  // at least as many more bytes are about to be written
	held     *bytes.Buffer // nil if empty; guarded by crypto/tls, which makes one write at a time
}

var heldBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// NewRecords returns a writer to w.
func NewRecords(w io.Writer) *Records { return &Records{to: w} }

// Write holds p back if more is certain to follow.
func (r *Records) Write(p []byte) (int, error) {
	more := r.expected.Load() > 0 && r.expected.Add(-int64(len(p))) > 0
	if r.held == nil {
		if !more {
			return r.to.Write(p)
		}
		r.held, _ = heldBuffers.Get().(*bytes.Buffer)
		r.held.Reset()
	}
	r.held.Write(p)
	if more && r.held.Len() < maxHeld {
		return len(p), nil
	}
	_, err := r.to.Write(r.held.Bytes())
	heldBuffers.Put(r.held)
	r.held = nil
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// WriteRecords is c.Write for one goroutine at a time. If c is TLS over a connection with a method Records,
// several records share a system call. Records are longer than their payload, so none is left behind.
func WriteRecords(c net.Conn, p []byte) (int, error) {
	if _, secure := c.(*tls.Conn); secure && len(p) > recordSize {
		if below := recordsOf(c); below != nil {
			below.expected.Store(int64(len(p)))
			defer below.expected.Store(0) // after an error
		}
	}
	return c.Write(p)
}

func recordsOf(c net.Conn) *Records {
	for layer := range Layers(c) {
		if below, ok := layer.(interface{ Records() *Records }); ok {
			return below.Records()
		}
	}
	return nil
}
