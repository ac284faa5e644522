package share

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// readBytes is the size of a feed's read buffer, which grows for longer events.
const readBytes = 16 << 10

// run sends the feed's request, reads the response into the ring, and returns why the feed has
// ended. If the request fails, each client sends its own request and so gets its own response.
func (f *feed) run(ctx context.Context, r *httpclient.Request) error {
	timeout := timerGuard.After(responseTimeout, f.cancel)
	resp, err := f.via.Watch(ctx, r)
	timeout.Stop()
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	framing, ok := stream.FramingOf(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
	if !ok || resp.StatusCode != http.StatusOK {
		return errNotShareable
	}
	h2client.SetResumable(resp.Body, true) // each client continues by itself
	f.open(resp.Header)
	defer timerGuard.After(settleTime, f.settle).Stop()
	err = f.readEvents(resp.Body, framing)
	if end, _ := ctx.Deadline(); time.Until(end) < time.Second {
		return ErrRenewal
	}
	return err
}

func (f *feed) readEvents(from io.Reader, framing stream.Framing) error {
	usual := make([]byte, 0, readBytes)
	buf := usual
	for {
		n, err := from.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		rest, ended := f.publish(buf, framing)
		switch {
		case ended != nil:
			return ended
		case err != nil:
			return err
		case len(rest) >= ringBytes:
			return errNotShareable
		case len(rest) == cap(buf):
			buf = slices.Grow(buf, len(buf))
		case len(rest) < readBytes:
			buf = usual[:copy(usual[:len(rest)], rest)]
		case len(rest) < len(buf):
			buf = append(buf[:0], rest...)
		}
	}
}

// publish adds the complete events in p to the ring, and returns the remaining bytes. An error
// means that the feed has ended.
func (f *feed) publish(p []byte, framing stream.Framing) (rest []byte, err error) {
	frame := framing.First(p)
	if frame.Size == 0 {
		return p, nil
	}
	now := time.Now()
	var e effects
	f.topic.mu.Lock()
	defer f.topic.unlock(&e)
	for ; frame.Size > 0 && f.err == nil; frame = framing.First(p) {
		whole := bytes.Clone(p[:frame.Size])
		p = p[frame.Size:]
		switch {
		case frame.Error:
			f.failure = whole
			f.end(io.EOF, &e)
		case frame.Size <= ringBytes && follows(frame.Version, frame.Bookmark, f.ring.head):
			f.ring.add(event{bytes: whole, version: frame.Version, bookmark: frame.Bookmark, received: now})
		default:
			f.end(errNotShareable, &e)
		}
	}
	f.wake(&e)
	return p, f.err
}

// follows reports whether an event is new to a reader that has all events up to the version last.
func follows(version uint64, bookmark bool, last uint64) bool {
	if bookmark {
		return version >= last
	}
	return version > last
}
