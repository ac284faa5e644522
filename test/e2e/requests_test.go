package e2e

import "sync"

// requests are those of a steady load. Under make suite NAME=e2e, only so many are in flight: on a
// machine that cannot keep the rate, each further one would need a TLS handshake, and
// these would take what is left of the cores.
type requests struct {
	all   sync.WaitGroup
	slots chan struct{}
}

func newRequests() *requests { return &requests{slots: make(chan struct{}, sized(32, 1<<20))} }

// Go makes a request as soon as there is room for it.
func (r *requests) Go(request func()) {
	r.slots <- struct{}{}
	r.all.Go(func() {
		defer func() { <-r.slots }()
		request()
	})
}

// Wait waits for all requests.
func (r *requests) Wait() { r.all.Wait() }
