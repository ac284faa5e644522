package launch

import (
	"context"
	"errors"
	"strings"
	"sync"
)

var errExited = errors.New("the process has exited")

// Output is what a process has written to one stream so far.
type Output struct {
	exited <-chan struct{}

	mu    sync.Mutex
	lines []string      // guarded by mu; the last element is the unfinished line
	more  chan struct{} // guarded by mu; closed and replaced at each write
}

func newOutput(exited <-chan struct{}) *Output {
	return &Output{exited: exited, lines: []string{""}, more: make(chan struct{})}
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	last := len(o.lines) - 1
	o.lines = append(o.lines[:last], strings.Split(o.lines[last]+string(p), "\n")...)
	close(o.more)
	o.more = make(chan struct{})
	return len(p), nil
}

// String returns the whole output.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.lines, "\n")
}

// Line waits for line n, counted from 0. It fails if the process exits or ctx ends first.
func (o *Output) Line(ctx context.Context, n int) (string, error) {
	for ended := error(nil); ; {
		o.mu.Lock()
		line, complete, more := o.lines[min(n, len(o.lines)-1)], n < len(o.lines)-1, o.more
		o.mu.Unlock()
		if complete {
			return line, nil
		}
		if ended != nil {
			return "", ended
		}
		select {
		case <-more:
		case <-o.exited:
			ended = errExited // The line may have arrived meanwhile, so look once more.
		case <-ctx.Done():
			ended = context.Cause(ctx)
		}
	}
}

// Await waits for the first line for which match returns true. It fails as Line does.
func (o *Output) Await(ctx context.Context, match func(line string) bool) (string, error) {
	for n := 0; ; n++ {
		if line, err := o.Line(ctx, n); err != nil || match(line) {
			return line, err
		}
	}
}
