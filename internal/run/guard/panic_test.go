package guard

import (
	"errors"
	"runtime/debug"
	"strings"
	"testing"
)

// unmade is a map that nobody made.
var unmade map[string]int

// TestTheTextOfAPanicHasNoSecret: what a panic was called with may quote a header.
func TestTheTextOfAPanicHasNoSecret(t *testing.T) {
	for name, c := range map[string]struct {
		fault func()
		want  string
	}{
		"a text":            {func() { panic("Bearer hunter2") }, "a value of type string"},
		"an error":          {func() { panic(errors.New("hunter2")) }, "a value of type *errors.errorString"},
		"the runtime's own": {func() { unmade["hunter2"]++ }, "assignment to entry in nil map"},
	} {
		t.Run(name, func(t *testing.T) {
			panics := heard(t)
			testGuard.Do(c.fault)
			got := panics()[0]
			if text := got.Text(); text != c.want || strings.Contains(text, "hunter2") {
				t.Errorf("%q, want %q", text, c.want)
			}
			if trace := got.Trace(); !strings.HasPrefix(trace, "github.com/kuberelay/kuberelay/internal/run/guard.TestTheText") {
				t.Errorf("the trace begins with\n%.300s\nwant the call that panicked", trace)
			}
		})
	}
}

func TestTextAndTraceHaveBounds(t *testing.T) {
	var p Panic
	var deep func(n int)
	deep = func(n int) {
		if n == 0 {
			p.Stack = debug.Stack()
			return
		}
		deep(n - 1)
	}
	deep(90)
	if got := p.Trace(); len(got) > maxTrace || !strings.HasSuffix(got, "\n") {
		t.Errorf("a trace of %d bytes that ends in %q", len(got), got[len(got)-20:])
	}
	p.Value = long{}
	if got := p.Text(); len(got) != maxText {
		t.Errorf("a text of %d bytes, want %d", len(got), maxText)
	}
}

// long is an error of the runtime with much to say.
type long struct{}

func (long) Error() string { return strings.Repeat("x", 2*maxText) }
func (long) RuntimeError() {}
