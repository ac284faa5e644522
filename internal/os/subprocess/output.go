package subprocess

import (
	"bytes"
	"errors"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Output is an [io.Writer] that keeps the first Limit bytes of what a program
// prints. Only one goroutine may use it at a time.
type Output struct {
	// Limit is how many bytes are kept.
	Limit int

	// Discard is whether the rest is discarded. Otherwise writing it fails,
	// which ends a program that never stops printing with SIGPIPE.
	Discard bool

	// The buffer is not embedded: io.Copy would find its ReadFrom, which has no
	// limit.
	kept bytes.Buffer
	over bool
}

var errTooMuch = errors.New("the program's output is too long")

var outputGuard = guard.At("program's output")

// Write implements [io.Writer]. Package os/exec calls it on a goroutine of its
// own.
func (o *Output) Write(p []byte) (n int, err error) {
	err = guard.ErrPanicked
	outputGuard.Do(func() { n, err = o.write(p) })
	return n, err
}

func (o *Output) write(p []byte) (int, error) {
	room := o.Limit - o.kept.Len()
	if len(p) <= room {
		return o.kept.Write(p)
	}
	o.kept.Write(p[:room])
	o.over = true
	if o.Discard {
		return len(p), nil
	}
	return room, errTooMuch
}

// Bytes returns what was kept. It is valid until the next Write.
func (o *Output) Bytes() []byte { return o.kept.Bytes() }

// Exceeded reports whether there was more than Limit bytes.
func (o *Output) Exceeded() bool { return o.over }
