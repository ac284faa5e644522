package portforward

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// freshFor is how long a destination is cached. Pods are looked up when connections arrive, not watched,
	// so no watch permission is needed, and an idle port costs the cluster nothing.
	freshFor = time.Second
	// While lookups get no response, the last destination is used: kubectl port-forward, which looks up only
	// once, would keep working too. A connection waits slowLookup for the response if that destination is
	// younger than recentFor, and otherwise stalledLookup.
	recentFor     = 5 * time.Second
	slowLookup    = 500 * time.Millisecond
	stalledLookup = 3 * time.Second
	// firstLookupTimeout leaves time for a login in a browser, and for a slow API server.
	firstLookupTimeout = 5 * time.Minute
)

var podLookupGuard = guard.At("forward: pod lookup")

// tracker caches a target's destination. Concurrent connections share one lookup.
type tracker struct {
	Target
	f *forwarder

	mu         sync.Mutex
	last       *destination // nil until the first success
	usable     bool         // the latest conclusive lookup succeeded
	checked    time.Time    // when last was looked up; zero forces a new lookup
	noPodSince time.Time    // since when lookups have found no pod; zero after a success
	running    *lookupCall
	waiting    bool // a failure has been reported, and no success since
}

// lookupCall's result may be read once done is closed.
type lookupCall struct {
	done chan struct{}
	to   *destination
	err  error
}

func (t *tracker) destination(ctx context.Context) (*destination, error) {
	t.mu.Lock()
	last := t.last
	age := time.Since(t.checked)
	usable := t.usable
	if age < freshFor {
		t.mu.Unlock()
		return last, nil
	}
	if t.running == nil {
		t.running = t.begin()
	}
	call := t.running
	t.mu.Unlock()

	var slow <-chan time.Time
	if age < recentFor {
		slow = time.After(slowLookup)
	} else if usable {
		slow = time.After(stalledLookup)
	}
	select {
	case <-call.done:
		return call.to, call.err
	case <-slow:
		return last, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// begin starts a lookup, which outlives the connection that asked for it. The caller holds mu.
func (t *tracker) begin() *lookupCall {
	call := &lookupCall{done: make(chan struct{}), err: guard.ErrPanicked}
	last := destination{}
	timeout := firstLookupTimeout
	waitForReady := t.waitForReady()
	if t.last != nil {
		last = *t.last
		timeout = requestTimeout
	}
	podLookupGuard.GoIn(&t.f.work, func() {
		ctx, cancel := context.WithTimeout(t.f.ctx, timeout)
		defer cancel()
		call.to, call.err = t.f.api.lookup(ctx, t.Target, last, waitForReady)
		if call.err == nil && last.pod != "" && call.to.uid != last.uid {
			t.f.inform("%s: now forwarding to pod %s%s", t.Target, call.to.pod, call.to.remark)
		}
	}, func() {
		t.mu.Lock()
		t.running = nil
		t.checked = time.Time{}
		switch {
		case call.err == nil:
			t.last = call.to
			t.checked = time.Now()
			t.noPodSince = time.Time{}
			t.usable = true
		case t.usable && isInconclusive(call.err):
			call.to = t.last
			call.err = nil
			t.checked = time.Now()
		case errors.Is(call.err, errNoPod) && t.noPodSince.IsZero():
			t.noPodSince = time.Now()
			t.usable = false
		default:
			t.usable = false
		}
		t.mu.Unlock()
		close(call.done)
	})
	return call
}

// waitForReady reports whether to wait for a serving pod rather than take one that merely runs. A pod
// that is starting, or that replaces a serving one, gets PodTimeout to become ready. The caller
// holds mu.
func (t *tracker) waitForReady() bool {
	if t.noPodSince.IsZero() {
		return t.last != nil && t.last.serving
	}
	return (t.last == nil || t.last.serving) && time.Since(t.noPodSince) < t.f.PodTimeout
}

// invalidate makes the next connection look the destination up.
func (t *tracker) invalidate() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.checked = time.Time{}
}

// report tells the user when the target becomes unreachable (err is set) or reachable again (err is nil).
func (t *tracker) report(err error) {
	t.mu.Lock()
	changed := t.waiting != (err != nil)
	t.waiting = err != nil
	t.mu.Unlock()
	switch {
	case changed && err != nil:
		t.f.say("%s: %v; each new connection waits up to %v", t.Target, err, t.f.ConnectTimeout)
	case changed:
		t.f.inform("%s: reachable again", t.Target)
	}
}
