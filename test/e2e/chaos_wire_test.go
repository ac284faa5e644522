package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"time"
)

// answerTimeout is longer than kuberelay's longest wait for a response, 65 s.
const answerTimeout = 75 * time.Second

// wire sends requests over one connection at a time. Unlike net/http's client
// it never retries, so that a request without a response is noticed.
type wire struct {
	dial func(context.Context) (net.Conn, error)
	// writesFirst means that the response is read only after the whole request
	// has been written, as Python's client and most others do.
	writesFirst bool

	conn   net.Conn // nil: the next request dials
	reader *bufio.Reader
}

// reply is a response that has been read.
type reply struct {
	code   int
	header http.Header
	body   []byte
	cut    error // the body was cut short
}

// exchange sends a request and returns its response. An error means that there
// was none.
func (w *wire) exchange(ctx context.Context, req *http.Request) (reply, error) {
	fresh := w.conn == nil
	if fresh {
		conn, err := w.dial(ctx)
		if err != nil {
			return reply{}, fmt.Errorf("connect: %w", err)
		}
		w.conn, w.reader = conn, bufio.NewReader(conn)
	}
	conn := w.conn
	if err := conn.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return reply{}, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	sent := make(chan error, 1)
	send := func() { sent <- req.Write(conn) }
	if w.writesFirst {
		send()
	} else {
		go send()
	}
	answer, keep, err := w.read(req)
	if err != nil || !keep {
		w.close()
	}
	writeErr := <-sent
	switch {
	case err != nil:
		return reply{}, fmt.Errorf("no answer on a connection with earlier requests=%t: %w", !fresh, errors.Join(err, writeErr))
	case writeErr != nil && (keep || w.writesFirst):
		w.close()
		return reply{}, fmt.Errorf("HTTP %d, but the request could not be written: %w", answer.code, writeErr)
	}
	return answer, nil
}

// read returns the response, and whether the connection can be reused.
func (w *wire) read(req *http.Request) (r reply, keep bool, err error) {
	resp, err := http.ReadResponse(w.reader, req)
	if err != nil {
		return reply{}, false, err
	}
	defer resp.Body.Close()
	r = reply{code: resp.StatusCode, header: resp.Header}
	r.body, r.cut = io.ReadAll(resp.Body)
	return r, r.cut == nil && !resp.Close, nil
}

func (w *wire) close() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// pieces is a request body that is sent in pieces of random size with
// occasional pauses, so that an early response arrives while it is still being
// sent.
type pieces struct {
	ctx  context.Context
	rest []byte
	// slowUntil ends the pauses. On a busy machine hundreds of them would add up to more
	// than the 30 s for which kuberelay reads on after an early response.
	slowUntil time.Time
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		return 0, io.EOF
	}
	if time.Now().Before(p.slowUntil) {
		pause(p.ctx, rand.N(4*time.Millisecond))
	}
	n := copy(b[:min(len(b), 1+rand.N(64<<10))], p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

func (*pieces) Close() error { return nil }

// pause waits for d or until ctx is done.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
