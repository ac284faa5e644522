// Package pool is a library with hooks, for the tests of the linter.
package pool

import (
	"sync"
	"time"
)

// Options have hooks.
type Options struct {
	OnChange func()
	Now      func() time.Time
}

// Pool calls them.
type Pool struct {
	options Options
	mu      sync.Mutex
	items   []int
	heard   []func(int)
	own     func()
}

func New(o Options) *Pool {
	p := &Pool{options: o}
	p.own = func() { p.items = nil }
	return p
}

// Set is correct by itself, and calls the hook on its caller's goroutine.
func (p *Pool) Set(items ...int) {
	p.mu.Lock()
	p.items = items
	_ = p.options.Now() // the standard library's
	p.own()             // its own
	p.mu.Unlock()
	p.tell()
}

func (p *Pool) tell() { p.options.OnChange() }

// Later does so on another one.
func (p *Pool) Later() { go p.tell() }

// Listen keeps a func.
func (p *Pool) Listen(f func(int)) { p.heard = append(p.heard, f) }

func (p *Pool) shout() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.heard {
		f(len(p.items)) // want: calls one of several func(int)
	}
}

// Each calls the caller's func under its own lock.
func (p *Pool) Each(f func(int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, i := range p.items {
		f(i) // want: calls its parameter f
	}
}

// All does not.
func (p *Pool) All(f func(int)) {
	p.mu.Lock()
	items := p.items
	p.mu.Unlock()
	for _, i := range items {
		f(i)
	}
}
