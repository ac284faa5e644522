package h1wire

import (
	"bytes"
	"fmt"
	"io"
	"sync"
)

// ReadBufferSize fits the headers and body of a typical small response. Reads of at least this size bypass
// the buffer if it is empty.
const ReadBufferSize = 4 << 10

var readBuffers = sync.Pool{New: func() any { return new([ReadBufferSize]byte) }}

// Reader buffers a connection's incoming bytes. Unlike bufio.Reader, it grows to return a whole header block
// (the start line and all header fields) as one slice.
type Reader struct {
	Source io.Reader
	buf    []byte
	r, w   int   // buf[r:w] is unread
	err    error // the source's final error, as some sources return it only once
}

// Buffered returns the number of bytes that can be read without waiting.
func (b *Reader) Buffered() int { return b.w - b.r }

// Peek returns the buffered bytes. They are valid until the next read.
func (b *Reader) Peek() []byte { return b.buf[b.r:b.w] }

// Discard skips n buffered bytes.
func (b *Reader) Discard(n int) { b.r += n }

// ClearError allows further reads after the source's deadline has passed.
func (b *Reader) ClearError() { b.err = nil }

// DropBuffer leaves an empty buffer to the garbage collector. Unlike with Release, its slices stay valid.
func (b *Reader) DropBuffer() { b.buf = nil }

// Fill reads once from the source, growing the buffer when it is full.
func (b *Reader) Fill() error {
	if b.r == b.w {
		b.r = 0
		b.w = 0
	}
	switch {
	case b.buf == nil:
		b.buf = readBuffers.Get().(*[ReadBufferSize]byte)[:]
	case b.w == len(b.buf) && b.r > 0:
		b.w = copy(b.buf, b.buf[b.r:b.w])
		b.r = 0
	case b.w == len(b.buf):
		b.buf = append(b.buf, make([]byte, len(b.buf))...)
	}
	n, err := b.receive(b.buf[b.w:min(len(b.buf), b.w+ReadBufferSize)]) // read little enough for Shrink to work
	b.w += n
	if n > 0 {
		return nil
	}
	return err
}

// receive reads from the source. It returns either at least one byte or an error.
func (b *Reader) receive(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.Source.Read(p)
	if n == 0 && err == nil {
		err = io.ErrNoProgress
	}
	if err != nil && err != ErrWouldBlock {
		b.err = err
	}
	if n > 0 {
		err = nil
	}
	return n, err
}

// Read behaves like [io.Reader.Read].
func (b *Reader) Read(p []byte) (int, error) {
	if b.r == b.w {
		if len(p) >= ReadBufferSize {
			return b.receive(p)
		}
		if err := b.Fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.buf[b.r:b.w])
	b.r += n
	return n, nil
}

// Headers returns the bytes up to and including the first empty line, at most limit of them. The slice is valid
// until the next call. prefix is what the message must begin with: another protocol is detected from the
// first bytes, without waiting for a timeout.
func (b *Reader) Headers(prefix string, limit int) ([]byte, error) {
	scanned := 0 // bytes of buf[r:w] known not to end the header block
	for {
		data := b.buf[b.r:b.w]
		if n := min(len(data), len(prefix)); string(data[:n]) != prefix[:n] {
			return nil, fmt.Errorf("%w: it begins with %q", ErrMalformed, data[:min(len(data), 16)])
		}
		if end := endOfHeaders(data, scanned); end >= 0 {
			if end > limit {
				return nil, errHeadersTooLarge(limit)
			}
			b.r += end
			return data[:end], nil
		}
		if len(data) > limit {
			return nil, errHeadersTooLarge(limit)
		}
		scanned = max(0, len(data)-3)
		if err := b.Fill(); err != nil {
			if err == io.EOF && len(data) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
}

func errHeadersTooLarge(limit int) error {
	return fmt.Errorf("%w: its header is larger than %d bytes", ErrMalformed, limit)
}

// endOfHeaders returns the index after the empty line that ends a header block, or -1. A lone LF ends a line too
// (RFC 9112 §2.2), as in net/http.
func endOfHeaders(data []byte, from int) int {
	for {
		i := bytes.IndexByte(data[from:], '\n')
		if i < 0 {
			return -1
		}
		from += i + 1
		rest := data[from:]
		if len(rest) > 0 && rest[0] == '\n' {
			return from + 1
		}
		if len(rest) > 1 && rest[0] == '\r' && rest[1] == '\n' {
			return from + 2
		}
	}
}

// Shrink releases the memory that a large header block added to the buffer.
func (b *Reader) Shrink() {
	if len(b.buf) > 4*ReadBufferSize && b.Buffered() <= ReadBufferSize {
		unread := b.buf[b.r:b.w]
		b.buf = readBuffers.Get().(*[ReadBufferSize]byte)[:]
		b.r = 0
		b.w = copy(b.buf, unread)
	}
}

// Release frees the buffer and discards unread bytes. The next read gets a new buffer.
func (b *Reader) Release() {
	if len(b.buf) == ReadBufferSize {
		readBuffers.Put((*[ReadBufferSize]byte)(b.buf))
	}
	b.buf = nil
	b.r = 0
	b.w = 0
}
