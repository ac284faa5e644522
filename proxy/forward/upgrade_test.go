package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
)

// On a busy machine, the reason is sent long after the tunnel was ended.
func TestTheReasonIsSentAfterTheLastFramesDeadline(t *testing.T) {
	t.Parallel()
	client, end := net.Pipe()
	defer end.Close()
	if err := client.SetWriteDeadline(time.Now().Add(-time.Second)); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer client.Close()
		e := ending{client: client, webSocket: new(frame.WebSocket)}
		e.sendCloseReason(&flight.EndedError{Reason: flight.CloseRevoked, Message: "revoked"})
	}()
	if got, err := io.ReadAll(end); err != nil || string(got) != "\x88\x09\x03\xf0revoked" {
		t.Errorf("the client got %q, %v, want a close frame with the reason", got, err)
	}
}

// A close frame inside another frame would be read as that one's payload.
func TestNoReasonIsSentInsideAFrame(t *testing.T) {
	t.Parallel()
	const hello = "\x82\x05hello"
	for sent, want := range map[int]bool{0: true, 1: false, 4: false, len(hello): true} {
		down := direction{dst: full(sent), src: strings.NewReader(hello), frames: new(frame.WebSocket)}
		if err := down.pass(t.Context()); !errors.Is(err, io.ErrShortWrite) && !errors.Is(err, io.EOF) {
			t.Errorf("after %d bytes: %v", sent, err)
		}
		if got := down.frames.Boundary(); got != want || down.bytes != int64(sent) {
			t.Errorf("after %d bytes: %d counted, at a boundary: %t, want %t", sent, down.bytes, got, want)
		}
	}
}

// The API server's response to the end of a tunnel would take the place of the reason.
func TestNothingPassesAfterTheEnd(t *testing.T) {
	t.Parallel()
	const hello, normalClosure = "\x82\x05hello", "\x88\x02\x03\xe8"
	ctx, end := context.WithCancelCause(t.Context())
	defer end(nil)
	revoked := &flight.EndedError{Reason: flight.CloseRevoked}
	response := endingReader{strings.NewReader(normalClosure), func() { end(revoked) }}
	var client bytes.Buffer
	down := direction{dst: &client, src: io.MultiReader(strings.NewReader(hello), response)}
	if err := down.pass(ctx); !errors.Is(err, revoked) || client.String() != hello {
		t.Errorf("the client got %q, %v, want only %q", &client, err, hello)
	}
}

// endingReader is a connection whose tunnel is ended during a read.
type endingReader struct {
	io.Reader
	end func()
}

func (r endingReader) Read(p []byte) (int, error) {
	r.end()
	return r.Reader.Read(p)
}

// full is a client that accepts so many bytes of a write.
type full int

func (f full) Write(p []byte) (int, error) {
	if len(p) > int(f) {
		return int(f), io.ErrShortWrite
	}
	return len(p), nil
}
