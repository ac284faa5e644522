// Package h2wire is a client that speaks HTTP/2 frame by frame, so that tests can send what
// no library would.
package h2wire

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Client writes frames with the methods of its Framer, and reads only when it is asked to.
// It acknowledges nothing by itself. One goroutine may read while another writes.
type Client struct {
	*http2.Framer
	// GoAways has the last stream of each GOAWAY that was read.
	GoAways []uint32

	next    uint32
	answers map[uint32]*Answer
}

// Answer is what has been read of a stream.
type Answer struct {
	Status, Body string
	// End is "" while it is open, else [Ended] or the code with which it was reset.
	End string
}

// Ended is the End of a complete answer.
const Ended = "END_STREAM"

// New sends the preface. Here and elsewhere, a write that fails shows in what is read.
func New(conn io.ReadWriter, settings ...http2.Setting) *Client {
	c := &Client{Framer: http2.NewFramer(conn, conn), next: 1, answers: make(map[uint32]*Answer)}
	c.AllowIllegalWrites, c.ReadMetaHeaders = true, hpack.NewDecoder(4096, nil)
	_, _ = io.WriteString(conn, http2.ClientPreface)
	_ = c.WriteSettings(settings...)
	return c
}

// Block encodes a head. The fields are names and values in turn; pseudo-fields among them
// replace those of GET https://localhost/.
func Block(fields ...string) []byte {
	all := []string{":method", "GET", ":scheme", "https", ":authority", "localhost", ":path", "/"}
	for field := range slices.Chunk(fields, 2) {
		if i := slices.Index(all[:8], field[0]); i >= 0 {
			all[i+1] = field[1]
		} else {
			all = append(all, field...)
		}
	}
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for field := range slices.Chunk(all, 2) {
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}) // into memory
	}
	return block.Bytes()
}

// Ask sends a request without a body, and returns its stream.
func (c *Client) Ask(fields ...string) uint32 { return c.head(http2.FlagHeadersEndStream, fields) }

// Begin sends the head of a request with a body, and returns its stream.
func (c *Client) Begin(fields ...string) uint32 { return c.head(0, fields) }

func (c *Client) head(flags http2.Flags, fields []string) uint32 {
	const maxFrame = 16 << 10
	id, kind, block := c.next, http2.FrameHeaders, Block(fields...)
	c.next += 2
	for len(block) > maxFrame {
		_ = c.WriteRawFrame(kind, flags, id, block[:maxFrame])
		kind, flags, block = http2.FrameContinuation, 0, block[maxFrame:]
	}
	_ = c.WriteRawFrame(kind, flags|http2.FlagHeadersEndHeaders, id, block)
	return id
}

// Of returns what has been read of a stream so far.
func (c *Client) Of(id uint32) *Answer {
	if c.answers[id] == nil {
		c.answers[id] = &Answer{}
	}
	return c.answers[id]
}

// Answer reads until a stream or the connection has ended.
func (c *Client) Answer(id uint32) Answer {
	c.Until(func() bool { return c.Of(id).End != "" })
	return *c.Of(id)
}

// Rest reads until the connection ends.
func (c *Client) Rest() { c.Until(func() bool { return false }) }

// Until reads until something holds. It is false if the connection ends before.
func (c *Client) Until(holds func() bool) bool {
	for !holds() {
		frame, err := c.ReadFrame()
		if err != nil {
			return false
		}
		a := c.Of(frame.Header().StreamID)
		switch f := frame.(type) {
		case *http2.GoAwayFrame:
			c.GoAways = append(c.GoAways, f.LastStreamID)
		case *http2.MetaHeadersFrame:
			a.Status = strings.TrimSpace(a.Status + " " + f.PseudoValue("status"))
		case *http2.DataFrame:
			a.Body += string(f.Data())
		case *http2.RSTStreamFrame:
			a.End = cmp.Or(a.End, f.ErrCode.String())
		}
		if f, ok := frame.(interface{ StreamEnded() bool }); ok && f.StreamEnded() {
			a.End = Ended
		}
	}
	return true
}
