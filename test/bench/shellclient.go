package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
)

// What is typed into every shell, in this order: a key that shows that it is open, a command,
// and the key for bulk output.
const (
	firstKey   = "$"
	typedLine  = "tail logs" + string(keyEnter)
	wholeInput = firstKey + typedLine + string(keyBulk)
)

// transcript is what every shell must print for wholeInput.
var transcript = sync.OnceValue(func() (all []byte) {
	for _, key := range []byte(wholeInput) {
		all = append(all, answerTo(key)...)
	}
	return all
})

// shell is a client of the origin's shell, as kubectl exec -it is one.
type shell struct {
	keys     *io.PipeWriter
	sized    bool
	expected int64        // bytes of output for the keys so far
	received atomic.Int64 // bytes of output, all as in the transcript
	printed  chan struct{}
	abort    context.CancelCauseFunc

	ended chan struct{}
	err   error // valid once ended is closed
}

// openShell starts a shell, which ends with ctx at the latest.
func openShell(ctx context.Context, config *rest.Config, spdy bool) (*shell, error) {
	executor, err := newExecutor(config, execPath+"?command=sh&container=app&stdin=true&stdout=true&tty=true", spdy)
	if err != nil {
		return nil, err
	}
	stdin, keys := io.Pipe()
	ctx, abort := context.WithCancelCause(ctx)
	s := &shell{keys: keys, printed: make(chan struct{}, 1), abort: abort, ended: make(chan struct{})}
	go func() {
		err := executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: s, Tty: true, TerminalSizeQueue: s})
		s.err = cmp.Or(context.Cause(ctx), err)
		abort(nil)
		close(s.ended)
		_ = keys.Close()
	}()
	return s, nil
}

// newExecutor returns kubectl's client for an exec, over SPDY or else over WebSocket.
func newExecutor(config *rest.Config, path string, spdy bool) (remotecommand.Executor, error) {
	if !spdy {
		return remotecommand.NewWebSocketExecutor(config, http.MethodGet, config.Host+path)
	}
	target, err := url.Parse(config.Host + path)
	if err != nil {
		return nil, err
	}
	return remotecommand.NewSPDYExecutor(config, http.MethodPost, target)
}

// Next returns the terminal's size once.
func (s *shell) Next() *remotecommand.TerminalSize {
	if s.sized {
		return nil
	}
	s.sized = true
	return &remotecommand.TerminalSize{Width: 120, Height: 40}
}

// Write compares output with the transcript.
func (s *shell) Write(p []byte) (int, error) {
	if at := s.received.Load(); !bytes.HasPrefix(transcript()[at:], p) {
		err := fmt.Errorf("wrong output at byte %d: %.40q", at, p)
		s.abort(err)
		return 0, err
	}
	s.received.Add(int64(len(p)))
	select {
	case s.printed <- struct{}{}:
	default:
	}
	return len(p), nil
}

// press sends a key, and waits for all of its output.
func (s *shell) press(key byte) error {
	s.expected += int64(len(answerTo(key)))
	_, _ = s.keys.Write([]byte{key}) // fails only after the shell's end, which has the reason
	for s.received.Load() < s.expected {
		select {
		case <-s.printed:
		case <-s.ended:
			return fmt.Errorf("the shell ended after %d of %d bytes: %w", s.received.Load(), s.expected, cmp.Or(s.err, io.ErrUnexpectedEOF))
		}
	}
	return nil
}

// exit ends the shell, and returns an error unless its exit status is 0.
func (s *shell) exit() error {
	_, _ = s.keys.Write([]byte{keyExit})
	<-s.ended
	return s.err
}

// inEach calls do for all shells at once, and returns the first error.
func inEach(shells []*shell, do func(i int, s *shell) error) error {
	errs := make([]error, len(shells))
	var work sync.WaitGroup
	for i, s := range shells {
		work.Go(func() { errs[i] = do(i, s) })
	}
	work.Wait()
	return cmp.Or(errs...)
}
