package guard

import (
	"fmt"
	"os"
	"slices"
	"sync"
)

var registry struct {
	mu        sync.Mutex
	places    []*Place
	listeners []*func(Panic)
}

// At returns a new place. Call it for a package-level variable only: the name
// must be unique, and is kept for ever.
func At(name string) *Place {
	registry.mu.Lock()
	defer registry.mu.Unlock()
	if slices.ContainsFunc(registry.places, func(p *Place) bool { return p.name == name }) {
		panic("guard: there are two places named " + name)
	}
	p := &Place{name: name}
	registry.places = append(registry.places, p)
	return p
}

// Places returns all places, in the order of their packages' initialisation.
func Places() []*Place {
	registry.mu.Lock()
	defer registry.mu.Unlock()
	return slices.Clone(registry.places)
}

// Listen calls f for each panic of this process from now on, until stop is
// called. f runs on the goroutine that panicked, without locks held. Without a
// listener, panics go to standard error.
func Listen(f func(Panic)) (stop func()) {
	registry.mu.Lock()
	defer registry.mu.Unlock()
	mine := &f
	registry.listeners = append(slices.Clone(registry.listeners), mine)
	return func() {
		registry.mu.Lock()
		defer registry.mu.Unlock()
		registry.listeners = slices.DeleteFunc(slices.Clone(registry.listeners), func(l *func(Panic)) bool { return l == mine })
	}
}

// report passes a panic on. A listener that panics itself loses its report.
func report(p Panic) {
	registry.mu.Lock()
	listeners := registry.listeners
	registry.mu.Unlock()
	if len(listeners) == 0 {
		fmt.Fprintf(os.Stderr, "panic in %s: %s\n%s", p.Where, p.Text(), p.Trace())
	}
	for _, l := range listeners {
		func() {
			defer func() { _ = recover() }()
			(*l)(p)
		}()
	}
}
