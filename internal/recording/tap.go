package recording

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Tap stands in a shell's connection. Nothing passes it before the recording has it.
type Tap struct {
	shell    *Shell
	protocol protocol
	up       fromClient
	down     toClient
}

// buffers hold a few frames for a moment.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func release(b *bytes.Buffer) {
	b.Reset()
	buffers.Put(b)
}

// Join returns what a tunnel reads from and writes to in the client's place. One goroutine may
// read while another writes.
func (t *Tap) Join(from io.Reader, to io.Writer) (io.Reader, io.Writer) {
	client, server := t.protocol.readers()
	t.up = fromClient{direction{shell: t.shell, side: "client", frames: client}, from}
	t.down = toClient{direction: direction{shell: t.shell, side: "API server", frames: server, notice: t.shell.notice}, client: to}
	return &t.up, &t.down
}

// maxReason bounds the message with which a shell is ended.
const maxReason = 1 << 10

// Explain tells the client why kuberelay ends its shell, as the cluster would tell it of an error.
// It comes after the last write. The result is always true: where Explain finds no way, the tunnel
// must not try its own.
func (t *Tap) Explain(cause error) bool {
	if t.down.torn || t.down.exited {
		return true
	}
	text := "kuberelay has ended the shell: " + shorten(cause.Error(), maxReason)
	message := []byte(text)
	if t.protocol.version >= 4 {
		message, _ = json.Marshal(metav1.Status{Status: metav1.StatusFailure, Reason: metav1.StatusReasonInternalError, Message: text}) // strings always marshal
	}
	_, _ = t.down.client.Write(t.down.frames.ending(message)) // on error the client has left
	return true
}

// direction is one direction of a shell.
type direction struct {
	shell  *Shell
	side   string // that sends
	frames frameReader
	exited bool // the error channel has had data

	notice      string // waits for the first output
	noticeFrame string // is recorded, and waits to be sent
}

// record returns an error if p must not pass.
func (d *direction) record(p []byte) error {
	var few [4]piece
	pieces, err := d.frames.read(few[:0], p)
	if err != nil {
		return d.shell.fail(&malformedError{d.side, err})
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
	d.exited = d.exited || slices.ContainsFunc(pieces, func(p piece) bool { return p.channel == status })
	return nil
}

// malformedError ends a shell, whatever onFailure says: else anyone could end their recording.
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

// maxHeld has room for the 32 KiB of output that kubelets put in a frame at most, also in base64.
const maxHeld = 44 << 10

// toClient holds a frame back until it is complete, so that the reason for an end can follow at
// any time. A longer frame than maxHeld passes as it comes.
type toClient struct {
	direction
	client io.Writer
	held   *bytes.Buffer // nil: nothing is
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
		if c.torn = err != nil || open > maxHeld; err != nil {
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
		c.held, p = nil, held.Bytes()
	}
	_, err := c.client.Write(p)
	return err
}
