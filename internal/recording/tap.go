package recording

import (
	"bytes"
	"io"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/proxy/errorstream"
)

// Tap intercepts an exec session's connection. It forwards data only after passing it to the recording.
type Tap struct {
	shell    *Shell
	protocol protocol
	up       fromClient
	down     toClient
}

// buffers is a pool of short-lived buffers for frames.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func release(b *bytes.Buffer) {
	b.Reset()
	buffers.Put(b)
}

// Join wraps the client's reader and writer, and returns the pair that the tunnel must use instead. One
// goroutine may read while another writes.
func (t *Tap) Join(from io.Reader, to io.Writer) (io.Reader, io.Writer) {
	client, server := t.protocol.readers()
	t.up = fromClient{direction{shell: t.shell, side: "client", frames: client}, from}
	t.down = toClient{
		shell: t.shell, side: "API server", frames: server, notice: t.shell.notice,
		client: to,
	}
	return &t.up, &t.down
}

// Explain tells the client why kuberelay ends its session, in the format of an API server's error. Call it after
// the last write. It always returns true: if it cannot send the message, the tunnel must not send one either.
func (t *Tap) Explain(cause error) bool {
	if t.down.torn || t.down.exited {
		return true
	}
	message := []byte(errorstream.Reason(cause))
	if t.protocol.version >= 4 {
		message = errorstream.Failure(cause)
	}
	_, _ = t.down.client.Write(t.down.frames.ending(message)) // on error the client has left
	return true
}

// direction is one direction of a session's connection.
type direction struct {
	shell  *Shell
	side   string // the sender, for error messages
	frames frameReader
	exited bool // the error channel has had data

	notice      string // shown before the first output
	noticeFrame string // the notice's frame, recorded but not sent yet
}

// record parses and records p. If it returns an error, p must not be forwarded.
func (d *direction) record(p []byte) error {
	var few [4]piece
	pieces, err := d.frames.read(few[:0], p)
	if err != nil {
		return d.shell.fail(&malformedError{d.side, err})
	}
	if !d.exited {
		pieces = withoutPlaceholders(pieces)
	}
	if len(pieces) == 0 {
		return nil
	}
	if d.notice != "" && pieces[0].channel == stdout {
		if d.noticeFrame = string(d.frames.output([]byte(d.notice))); d.noticeFrame != "" {
			pieces = slices.Insert(pieces, 0, piece{stdout, []byte(d.notice)})
		}
	}
	d.notice = ""
	if err := d.shell.record(pieces); err != nil {
		return err
	}
	d.exited = d.exited || slices.ContainsFunc(pieces, isStatus)
	return nil
}

func isStatus(p piece) bool { return p.channel == status }

// withoutPlaceholders removes what an upstream kuberelay has sent in front of the exit status.
func withoutPlaceholders(pieces []piece) []piece {
	for {
		i := slices.IndexFunc(pieces, isStatus)
		if i < 0 || string(pieces[i].data) != errorstream.Placeholder {
			return pieces
		}
		pieces = slices.Delete(pieces, i, i+1)
	}
}

// malformedError ends a session regardless of onFailure. Otherwise, any client could stop its own recording.
type malformedError struct {
	side string
	what error
}

func (e *malformedError) Error() string { return "the " + e.side + " has sent " + e.what.Error() }

type fromClient struct {
	direction
	client io.Reader
}

func (c *fromClient) Read(p []byte) (int, error) {
	n, err := c.client.Read(p)
	masked := buffers.Get().(*bytes.Buffer)
	defer release(masked)
	masked.Write(p[:n])
	if err := c.record(masked.Bytes()); err != nil {
		return 0, err
	}
	return n, err
}

// maxHeld fits the largest frame that kubelets send: 32 KiB of output, even in base64.
const maxHeld = 44 << 10

// toClient holds a frame back until it is complete, so that [Tap.Explain] can send its message at any
// time. A frame longer than maxHeld is forwarded as it arrives.
type toClient struct {
	direction
	client io.Writer
	held   *bytes.Buffer // the incomplete frame, or nil
	torn   bool          // the client has a part of a frame
}

// Write sends the notice in front of the first output, when the client is sure to read stdout. Until
// then it takes one byte at a time, so that the notice falls between two frames.
func (c *toClient) Write(p []byte) (int, error) {
	done := 0
	for ; c.notice != "" && done < len(p); done++ {
		if _, err := c.write(p[done : done+1]); err != nil {
			return done, err
		}
	}
	if done == len(p) {
		return done, nil
	}
	n, err := c.write(p[done:])
	return done + n, err
}

func (c *toClient) write(p []byte) (int, error) {
	if err := c.record(p); err != nil {
		return 0, err
	}
	if frame := []byte(c.noticeFrame); len(frame) > 0 {
		c.noticeFrame = ""
		if _, err := c.client.Write(frame); err != nil {
			c.torn = true
			return 0, err
		}
	}
	open := c.frames.unfinished()
	pass := max(len(p)-open, 0)
	if open > maxHeld {
		pass = len(p)
	}
	if pass > 0 {
		err := c.send(p[:pass])
		c.torn = err != nil || open > maxHeld
		if err != nil {
			return 0, err
		}
	}
	if pass < len(p) {
		if c.held == nil {
			c.held = buffers.Get().(*bytes.Buffer)
		}
		c.held.Write(p[pass:])
	}
	return len(p), nil
}

// send writes what was held, and p.
func (c *toClient) send(p []byte) error {
	if held := c.held; held != nil {
		defer release(held)
		held.Write(p)
		c.held = nil
		p = held.Bytes()
	}
	_, err := c.client.Write(p)
	return err
}
