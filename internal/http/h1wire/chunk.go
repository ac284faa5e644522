package h1wire

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
)

const (
	// maxChunkLine bounds a chunk's size line with its extensions, which are
	// ignored.
	maxChunkLine = 1 << 10
	// maxChunkExcess bounds the total overhead of size lines, beyond an allowance per chunk of 16 bytes plus
	// twice its data, as net/http does (CVE-2023-39326).
	maxChunkExcess = 16 << 10
	// maxTrailer bounds the fields after a body, as net/http does.
	maxTrailer = 4 << 10
)

// chunkStage is what comes next on the wire of a chunked body, RFC 9112 §7.1.
type chunkStage uint8

const (
	chunkSize chunkStage = iota
	chunkData
	chunkEnd // the CRLF after the data
	chunkTrailer
)

// ChunkReader decodes a chunked body.
type ChunkReader struct {
	stage   chunkStage
	left    int64 // of the current chunk's data
	excess  int64 // see maxChunkExcess
	ended   error // the final error of Next: io.EOF or a failure
	Trailer http.Header
}

// Read fills p from as many chunks as have arrived. It blocks only until it has the first byte, so that a
// watch event is passed on as soon as it arrives.
func (c *ChunkReader) Read(rd *Reader, p []byte) (n int, err error) {
	for n < len(p) {
		if c.stage == chunkData {
			if n > 0 && rd.Buffered() == 0 {
				return n, nil
			}
			m, err := rd.Read(p[n:min(int64(len(p)), int64(n)+c.left)])
			n += m
			if c.left -= int64(m); c.left == 0 {
				c.stage = chunkEnd
			}
			if err != nil {
				return n, UnexpectedEOF(err)
			}
			continue
		}
		if n > 0 && !rd.hasLine() {
			return n, nil
		}
		if err := c.Next(rd); err != nil {
			return n, err
		}
	}
	return n, nil
}

// InData reports whether a chunk's data comes next, rather than framing.
func (c *ChunkReader) InData() bool { return c.stage == chunkData }

// Next reads the framing between two chunks' data, and returns io.EOF at the end of the body. After
// ErrWouldBlock, Next can be called again.
func (c *ChunkReader) Next(rd *Reader) error {
	if c.ended != nil {
		return c.ended
	}
	err := c.advance(rd)
	if err != nil && err != ErrWouldBlock {
		c.ended = err
	}
	return err
}

func (c *ChunkReader) advance(rd *Reader) error {
	if c.stage == chunkTrailer {
		return c.readTrailer(rd)
	}
	line, err := rd.line(maxChunkLine)
	if err != nil {
		return UnexpectedEOF(err)
	}
	if c.stage == chunkEnd {
		if len(line) != 0 {
			return Malformed("end of chunk", string(line))
		}
		c.stage = chunkSize
		return nil
	}
	if c.left, err = parseChunkSize(line); err != nil {
		return err
	}
	if c.excess = max(0, c.excess+int64(len(line)+len(CRLF))-16-2*c.left); c.excess > maxChunkExcess {
		return fmt.Errorf("%w: the chunks' extensions are far longer than their data", ErrMalformed)
	}
	c.stage = chunkData
	if c.left == 0 {
		c.stage = chunkTrailer
	}
	return nil
}

func (c *ChunkReader) readTrailer(rd *Reader) error {
	for rd.Buffered() < 2 {
		if err := rd.Fill(); err != nil {
			return UnexpectedEOF(err)
		}
	}
	if bytes.HasPrefix(rd.buf[rd.r:rd.w], CRLF) {
		rd.r += len(CRLF)
		return io.EOF
	}
	if rd.buf[rd.r] == '\n' {
		return Malformed("lone LF in the trailer", "\n")
	}
	fields, err := rd.Headers("", maxTrailer)
	if err != nil {
		return UnexpectedEOF(err)
	}
	if bytes.Count(fields, CRLF) != bytes.Count(fields, CRLF[1:]) {
		return Malformed("lone LF in the trailer", string(fields))
	}
	if c.Trailer, err = ParseFields(string(fields)); err != nil {
		return err
	}
	return io.EOF
}

// CRLF ends a line.
var CRLF = []byte("\r\n")

// parseChunkSize parses a chunk's size line without its CRLF.
func parseChunkSize(line []byte) (int64, error) {
	digits, extension, _ := bytes.Cut(bytes.TrimRight(line, " \t"), []byte{';'})
	if len(digits) == 0 || len(digits) > 15 || bytes.IndexByte(extension, '\r') >= 0 {
		return 0, Malformed("chunk size", string(line))
	}
	var n int64
	for _, d := range digits {
		switch {
		case '0' <= d && d <= '9':
			d -= '0'
		case 'a' <= d && d <= 'f':
			d -= 'a' - 10
		case 'A' <= d && d <= 'F':
			d -= 'A' - 10
		default:
			return 0, Malformed("chunk size", string(line))
		}
		n = n<<4 | int64(d)
	}
	return n, nil
}

// hasLine reports whether a whole line is buffered.
func (b *Reader) hasLine() bool {
	return bytes.IndexByte(b.buf[b.r:b.w], '\n') >= 0
}

// line returns one line without its CRLF, valid until the next call. A lone LF is an error: in chunk framing,
// unlike in headers, such tolerance has been a way to smuggle requests (RFC 9112 §7.1, golang/go#71988).
func (b *Reader) line(limit int) ([]byte, error) {
	for {
		data := b.buf[b.r:b.w]
		if i := bytes.IndexByte(data, '\n'); i >= 0 && i <= limit {
			if i == 0 || data[i-1] != '\r' {
				return nil, Malformed("chunk line without CR", string(data[:i]))
			}
			b.r += i + 1
			return data[:i-1], nil
		}
		if len(data) > limit {
			return nil, fmt.Errorf("%w: a chunk line is longer than %d bytes", ErrMalformed, limit)
		}
		if err := b.Fill(); err != nil {
			return nil, err
		}
	}
}
