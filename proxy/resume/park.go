package resume

import (
	"io"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A parked watch has a goroutine only while it has work to do. Everything that ends or moves a
// watch cancels its attempt, which wakes the watch just as an event does. A followed log is parked
// in the same way. See docs/adr/0017.

// waker is a response body that can signal when it is readable, so that no goroutine has to block
// on it.
type waker interface {
	// Ready reports whether Read would return without blocking.
	Ready() bool
	// OnReady calls f once, as soon as Read would return without blocking. f must not block.
	OnReady(f func())
}

// detacher is a ResponseWriter whose response can stay open after the handler has returned.
type detacher interface {
	// Detach returns a func that completes the response, as the handler's return would have done.
	Detach() (finish func())
}

// canPark reports whether a stream that reads from body can be parked.
func canPark(body io.Reader) bool {
	_, ok := body.(waker)
	return ok
}

// idle reports whether the body has nothing to read now, and can signal when it has.
func idle(body io.Reader) bool {
	w, ok := body.(waker)
	return ok && !w.Ready()
}

// parking holds the state of a watch that runs without its handler's goroutine.
type parking struct {
	queue *workQueue
	next  *Stream // the next stream in the queue

	// These are set when the watch is parked for the first time.
	wake   func() // adds the watch to the queue
	finish func() // completes the response
}

// begin takes the response over from its handler. If the HTTP server cannot keep the response open
// without the handler, begin returns a channel that is closed when the handler may return.
func (p *parking) begin(w http.ResponseWriter, wake func()) <-chan struct{} {
	p.queue.count(1)
	p.wake = wake
	if w, ok := w.(detacher); ok {
		p.finish = w.Detach()
		return nil
	}
	over := make(chan struct{})
	p.finish = func() { close(over) }
	return over
}

// end completes the response, if begin has taken it over.
func (p *parking) end() {
	if p.finish != nil {
		p.queue.count(-1)
		p.finish()
	}
}

// detach hands a watch over from its handler to the workers, when the watch is parked for the first
// time. It returns immediately if the HTTP server can keep the response open. Otherwise it returns
// when the watch has ended.
func (s *Stream) detach() {
	over := s.parking.begin(s.client.Writer, func() { s.parking.queue.add(s) })
	s.park()
	if over != nil {
		<-over
	}
}

// park arranges for the next event to wake the watch. After the call, another goroutine may own the
// watch.
func (s *Stream) park() {
	s.source.Trim()
	w, _ := s.reader.resp.Body.(waker)
	w.OnReady(s.parking.wake)
}

var wakeGuard = guard.At("woken watch")

// unpark passes on the events that have arrived, until the watch is parked again or has ended.
func (s *Stream) unpark() {
	handedOver := false
	defer s.closeUnless(&handedOver)
	returned := wakeGuard.Do(func() {
		s.state = reading
		s.run()
		if s.state == parked {
			s.park()
			handedOver = true
		}
	})
	if !returned {
		s.client.Result.BrokenBy = guard.ErrPanicked
		s.client.HangUp()
	}
}
