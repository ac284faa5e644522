package proxy

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// slowClient is how long a write to the client may take before an API server that ends
// its stream does so because of that client.
const slowClient = 5 * time.Second

// settleTime is how long a log may be silent while its lines come again.
const settleTime = 10 * time.Second

var (
	errEndedEarly = errors.New("the API server ended the stream before its time")
	errUnsettled  = errors.New("the lines that the client has did not come again")
)

// relay passes on the answers of one API server after the other, as one stream.
// Its error is that of an API server that broke off the client's answer with its
// own, or errWaiting.
func (b *body) relay() (lost error) {
	x := b.x
	for {
		var err error
		if b.detach == nil {
			b.since, b.had, b.detach = time.Now(), x.result.bytes, b.attach()
			err = b.flush() // the answer's header does not wait for the first event
		}
		if err == nil {
			err = b.copyFrames()
		}
		if errors.Is(err, errWaiting) {
			return err
		}
		b.detach()
		b.detach = nil
		if err == nil {
			b.trailers()
			return nil
		}
		began := b.since
		served := x.result.bytes > b.had || time.Since(began) >= resumeEvery
		if served && !errors.Is(err, stream.ErrRefused) {
			b.refused = nil
		}
		cause := context.Cause(x.at.ctx)
		reason := b.moves(err, cause)
		if reason == resumeLost && served {
			began = time.Time{} // the next one need not wait
		}
		if reason != "" {
			stopped := b.resume(reason, err, began)
			if stopped == nil {
				continue
			}
			if errors.Is(stopped, errRestored) {
				err, cause, reason = stream.ErrRefused, nil, resumeExpired
			}
		}
		ended := flight.Ended(x.r.Context())
		switch {
		case ended != nil:
			cause = ended
		case b.stream.Ending() != nil && x.follow.Whole():
			err = errDrained
		case errors.Is(err, errEndedEarly) && cause == nil, reason == resumeShared && x.follow.Whole():
			b.trailers()
			return nil
		case (errors.Is(err, stream.ErrRefused) || errors.Is(err, stream.ErrPlain)) && b.concede():
			return nil
		case errors.Is(cause, errUnsettled):
			err = cause
		}
		if lost = b.finish(err, cause, x.follow.Whole()); !x.at.open {
			return nil // resume has reported it
		}
		return lost
	}
}

// attach makes the attempt under way the stream's.
func (b *body) attach() (release func()) {
	x := b.x
	b.streamOf(x, x.follow.Whole(), x.follow.Resumable())
	if groups := x.cluster.newGroup(x.target); groups != nil {
		groups.RefreshSoon()
	}
	if log, ok := x.follow.(*stream.Log); ok && !log.Settled() {
		cancel := x.at.cancel
		timer := unblocking.After(settleTime, func() { cancel(errUnsettled) })
		b.settled = func() {
			if !log.Settled() {
				timer.Reset(settleTime)
				return
			}
			timer.Stop()
			b.settled = nil
		}
		return func() { timer.Stop() }
	}
	return func() {}
}

// copyFrames passes whole frames on, until the stream is over (nil), the API server
// is lost, or the stream has to stop or to wait.
func (b *body) copyFrames() error {
	more, _ := b.resp.Body.(ready)
	var (
		small, buf []byte
		pooled     *[]byte
	)
	if _, parks := b.resp.Body.(waker); parks {
		pooled, _ = smallBuffers.Get().(*[]byte)
		buf = *pooled
	} else {
		small = make([]byte, 256) // a stream that waits in Read holds no other buffer
		buf = small
	}
	defer func() {
		if pooled != nil {
			smallBuffers.Put(pooled)
		}
	}()
	held := 0 // bytes of a frame whose end has not come
	for {
		if held == 0 && b.waits() {
			return errWaiting
		}
		n, err := b.fill(buf[held:], more)
		n += held
		over := err == io.EOF && (b.slow || b.x.follow.Over(time.Now()))
		send, rest, broken := b.x.follow.Pass(buf[:n], n == len(buf) && pooled != nil)
		if err := b.send(send); err != nil {
			return err
		}
		left, filled := buf[n-rest:n], n == len(buf)
		if pooled == nil && (rest > 0 || filled) {
			pooled, _ = smallBuffers.Get().(*[]byte)
			buf = *pooled
		}
		held = copy(buf, left)
		if broken != nil {
			return broken
		}
		if over && held > 0 {
			if send, _, broken = b.x.follow.Pass(buf[:held], true); broken != nil {
				return broken
			}
			if err := b.send(send); err != nil {
				return err
			}
		}
		whole := b.x.follow.Whole()
		b.stream.At(whole, b.x.follow.Resumable())
		if whole && held == 0 && !filled && pooled != nil && small != nil {
			smallBuffers.Put(pooled)
			pooled, buf = nil, small
		}
		if b.settled != nil {
			b.settled()
		}
		switch {
		case b.stream.Ending() != nil && whole:
			return errDrained
		case b.stream.Leaving() != nil && whole:
			b.x.at.cancel(b.stream.Leaving())
			return b.stream.Leaving()
		case over && b.settled != nil:
			return errUnsettled
		case over:
			return nil
		case err == io.EOF && held == 0:
			return errEndedEarly
		case err != nil:
			return err
		}
	}
}

// send writes to the client at once.
func (b *body) send(p []byte) error {
	if len(p) == 0 {
		return nil
	}
	began := time.Now()
	written, err := b.x.w.Write(p)
	b.x.result.bytes += int64(written)
	if err != nil {
		b.clientGone = true
		return err
	}
	err = b.flush()
	b.slow = time.Since(began) > slowClient
	return err
}
