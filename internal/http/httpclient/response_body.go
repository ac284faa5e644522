package httpclient

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// The states of a body. Read and Close may be called from two goroutines (a
// proxy's shutdown closes what a handler reads), so holding it is exclusive.
const (
	bodyFree int32 = iota
	bodyHeld
	bodyClosing // closed during a Read, which will end the body
	bodyDone    // ended, failed or closed: the connection is released
)

// maxDrain is how much of an abandoned body is discarded, if it is already
// here, to keep the connection.
const maxDrain = 64 << 10

var (
	errBodyClosed     = errors.New("response body was closed")
	errConcurrentRead = errors.New("concurrent reads of one response body")
)

// body is a response's Body. At its end the connection goes back to the pool.
type body struct {
	x         *exchange
	how       framing
	left      int64 // byLength: of the body
	chunk     h1wire.ChunkReader
	exhausted bool // the last Read took all bytes that had arrived
	state     atomic.Int32
	err       error // what Read returns once done; written before state is
}

// Read waits until data is available, and then fills p with as much as there
// is. Its errors are io.EOF, possibly along with the last bytes, and *Error.
func (b *body) Read(p []byte) (int, error) {
	if !b.state.CompareAndSwap(bodyFree, bodyHeld) {
		if b.state.Load() == bodyDone {
			return 0, b.err
		}
		return 0, b.x.fail(PhaseBody, errConcurrentRead)
	}
	var n int
	var err error
	if len(p) > 0 {
		n, err = b.fill(p)
	}
	if err == nil {
		if b.state.CompareAndSwap(bodyHeld, bodyFree) {
			return n, nil
		}
		err = errBodyClosed
	}
	b.end(err)
	return n, b.err
}

// Close gives the connection back when the rest of the body is already here,
// and closes the connection otherwise. It never waits.
func (b *body) Close() error {
	if b.state.CompareAndSwap(bodyFree, bodyHeld) {
		err := b.drain()
		if err == nil || err == h1wire.ErrWouldBlock {
			err = errBodyClosed
		}
		b.end(err)
	} else if b.state.CompareAndSwap(bodyHeld, bodyClosing) {
		b.x.c.kill(errBodyClosed)
	}
	return nil
}

// Ready reports whether Read would return without waiting; if not, a proxy
// should flush its output. The first call after a Read that took everything
// returns false without checking again.
func (b *body) Ready() bool {
	if !b.state.CompareAndSwap(bodyFree, bodyHeld) {
		return b.state.Load() == bodyDone
	}
	ready := !b.exhausted && b.available()
	b.exhausted = false
	if !b.state.CompareAndSwap(bodyHeld, bodyFree) {
		b.end(errBodyClosed)
		return true
	}
	return ready
}

// Await waits until Read has something to return: all of a body that fits the connection's buffer and whose
// length is known, else its first bytes. It returns the error of a body that is aborted before that.
func (b *body) Await() error {
	if !b.state.CompareAndSwap(bodyFree, bodyHeld) {
		return b.x.fail(PhaseBody, errConcurrentRead)
	}
	err := b.await()
	if err == nil {
		if b.state.CompareAndSwap(bodyHeld, bodyFree) {
			return nil
		}
		err = errBodyClosed
	}
	b.end(err)
	return b.err
}

func (b *body) await() error {
	if b.how != byLength && b.how != byChunks {
		return nil // such a body cannot be cut short
	}
	c := b.x.c
	enough := 1
	if b.how == byLength && b.left <= h1wire.ReadBufferSize {
		enough = int(b.left)
	}
	for {
		if c.rd.Buffered() < enough {
			c.disarm() // the header timeout does not apply to the body
		}
		switch {
		case b.how == byChunks && !b.chunk.InData():
			if err := b.chunk.Next(&c.rd); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
		case c.rd.Buffered() >= enough:
			return nil
		default:
			if err := c.rd.Fill(); err == io.EOF {
				return io.ErrUnexpectedEOF
			} else if err != nil {
				return err
			}
		}
	}
}

// available checks for bytes of the body without taking any.
func (b *body) available() bool {
	c := b.x.c
	c.startProbe()
	defer c.endProbe()
	for {
		var err error
		switch {
		case b.how == byChunks && !b.chunk.InData():
			err = b.chunk.Next(&c.rd)
		case c.rd.Buffered() > 0:
			return true
		default:
			err = c.rd.Fill()
		}
		if err != nil {
			return err != h1wire.ErrWouldBlock // an end or a failure counts as well
		}
	}
}

// fill reads until there is nothing more without waiting, so that several TLS
// records become one write of a proxy. At the body's end it returns io.EOF.
func (b *body) fill(p []byte) (n int, err error) {
	c := b.x.c
	if c.rd.Buffered() == 0 {
		c.disarm() // the header timeout does not apply to the body
	}
	b.exhausted = false
	n, err = b.read(p)
	if err != nil || n == len(p) {
		return n, err
	}
	c.startProbe()
	defer c.endProbe()
	for n < len(p) && err == nil {
		var m int
		m, err = b.read(p[n:])
		n += m
	}
	if err == h1wire.ErrWouldBlock {
		b.exhausted = true
		err = nil
	}
	return n, err
}

// read reads some of the body.
func (b *body) read(p []byte) (int, error) {
	rd := &b.x.c.rd
	switch b.how {
	case byLength:
		n, err := rd.Read(p[:min(int64(len(p)), b.left)])
		b.left -= int64(n)
		switch {
		case b.left == 0:
			err = io.EOF
		case err == io.EOF:
			err = io.ErrUnexpectedEOF
		}
		return n, err
	case byChunks:
		n, err := b.chunk.Read(rd, p)
		if err == io.EOF {
			if terr := mergeTrailer(&b.x.resp, b.chunk.Trailer); terr != nil {
				err = terr
			}
		}
		return n, err
	}
	return rd.Read(p)
}

// drain reads what has arrived. It returns io.EOF at the end of the body.
func (b *body) drain() error {
	b.x.c.startProbe()
	defer b.x.c.endProbe()
	scratch := make([]byte, h1wire.ReadBufferSize)
	for drained := 0; drained < maxDrain; {
		n, err := b.read(scratch)
		if err != nil {
			return err
		}
		drained += n
	}
	return nil
}

// end is called once, by the holder. It sets what Read returns from then on.
func (b *body) end(err error) {
	if err != io.EOF {
		err = b.x.fail(PhaseBody, err)
	}
	b.x.finish(err == io.EOF)
	b.err = err
	b.state.Store(bodyDone)
}
