package resume

import "github.com/kuberelay/kuberelay/internal/run/guard"

// A parked watch has a goroutine only while there is something to do. All that ends or moves a
// watch cancels its attempt, and so wakes the watch as an event does. See docs/adr/0017.

// waker is a response's body for which no goroutine has to wait.
type waker interface {
	// Ready reports whether Read would not wait.
	Ready() bool
	// OnReady calls f once, as soon as Read would not wait. f must not block.
	OnReady(f func())
}

// detacher is a ResponseWriter whose answer can stay open when the handler returns.
type detacher interface {
	// Detach returns the func that does what the handler's return would have done.
	Detach() (finish func())
}

// idle reports whether the body has nothing to read, and can say when it has.
func (s *Stream) idle() bool {
	w, ok := s.resp.Body.(waker)
	return ok && !w.Ready()
}

// detach hands a watch that is parked for the first time from its handler to the workers. It
// returns at once if the server allows that, and else when the watch has ended.
func (s *Stream) detach() {
	queue := &s.listener.queue
	queue.count(1)
	s.wake = func() { queue.add(s) }
	if w, ok := s.Writer.(detacher); ok {
		s.finish = w.Detach()
		s.park()
		return
	}
	over := make(chan struct{})
	s.finish = func() { close(over) }
	s.park()
	<-over
}

// park has the watch woken by its next event. From then on, the watch may belong to another
// goroutine.
func (s *Stream) park() {
	s.source.Trim()
	w, _ := s.resp.Body.(waker)
	w.OnReady(s.wake)
}

var woken = guard.At("woken watch")

// unpark passes on what has come, until the watch is parked again or has ended.
func (s *Stream) unpark() {
	handedOver := false
	defer func() {
		if !handedOver {
			s.close()
		}
	}()
	returned := woken.Do(func() {
		s.state = reading
		if s.run(); s.state == parked {
			s.park()
			handedOver = true
		}
	})
	if !returned {
		s.Result.BrokenBy = guard.ErrPanicked
		s.HangUp()
	}
}
