package proxy

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// waker is a response's body for which no goroutine has to wait.
type waker interface {
	ready
	// OnReady calls f once, as soon as Read would not wait. f must not block.
	OnReady(f func())
}

// detacher is a ResponseWriter whose answer can stay open when the handler returns.
type detacher interface {
	// Detach returns the func that does what the handler's return would have done.
	Detach() (finish func())
}

// errWaiting says that a watch has passed on all that there is at present.
var errWaiting = errors.New("the watch waits for an event")

// waits reports whether the body has nothing to read, and can say when it has.
func (b *body) waits() bool {
	w, ok := b.resp.Body.(waker)
	return ok && !w.Ready()
}

// parked is a watch that has a goroutine only while there is something to do. All
// that ends or moves a watch cancels its attempt, and so wakes it as an event does.
// See docs/adr/0017.
type parked struct {
	body   *body
	wake   func()
	finish func()  // gives the answer back to the server
	next   *parked // see [woken]
}

// park takes over the exchange of a watch that waits. It returns at once if the
// server lets it, and else when the exchange has ended.
func park(b *body) {
	p, queue := &parked{body: b}, &b.x.h.woken
	queue.count(1)
	p.wake = func() { queue.add(p) }
	if w, ok := b.x.w.(detacher); ok {
		p.finish = w.Detach()
		p.wait()
		return
	}
	over := make(chan struct{})
	p.finish = func() { close(over) }
	p.wait()
	<-over
}

// wait drops what the watch no longer needs, and has it woken. From then on, it
// may belong to another goroutine.
func (p *parked) wait() {
	b := p.body
	b.x.out, b.resp.Header = outgoing{}, nil // a resume makes a new request
	w, _ := b.resp.Body.(waker)
	w.OnReady(p.wake)
}

var proceeding = guard.At("woken watch")

// run passes on what has come, until the watch waits again or is over.
func (p *parked) run() {
	waits := false
	returned := proceeding.Do(func() {
		_ = p.body.proceed() // a stream's outcome was in its headers
		if p.body.x.waiting != nil {
			p.wait()
			waits = true
		}
	})
	if !waits {
		p.end(!returned)
	}
}

// end does what [exchange.forward], [exchange.serve] and the server have left undone.
func (p *parked) end(panicked bool) {
	x := p.body.x
	defer p.finish()
	defer x.h.woken.count(-1)
	defer x.end()
	defer x.leave()
	if panicked {
		defer p.body.resp.Body.Close()
		x.result.brokenBy = guard.ErrPanicked
		x.upload.hangUp()
	}
}
