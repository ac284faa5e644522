package guard

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
)

// A Panic is a panic that a guard has recovered.
type Panic struct {
	Where string // the place's name
	Value any    // the argument of panic; it may contain a secret, see Text
	Stack []byte // of the goroutine, as runtime/debug prints it
}

// Bounds of the texts about a panic.
const (
	maxText  = 256
	maxTrace = 8 << 10
)

// Text describes the panic without anything that may come from a client or a credential. The runtime's own
// errors contain only numbers and names of types. Other values may quote a header or a response, so only
// their type is named; the trace leads to the line of code.
func (p Panic) Text() string {
	text := fmt.Sprintf("a value of type %T", p.Value)
	if err, ok := p.Value.(runtime.Error); ok {
		text = err.Error()
	}
	if len(text) > maxText {
		text = text[:maxText]
	}
	return strings.ToValidUTF8(text, "?")
}

// Trace is the stack from the panicking call on, at most 8 KiB. The frames
// above it in Stack are the guard's.
func (p Panic) Trace() string {
	trace := p.Stack
	if _, after, found := bytes.Cut(trace, []byte("\npanic(")); found {
		// Two lines belong to panic itself: the rest of its call, and its file.
		for range 2 {
			if _, rest, more := bytes.Cut(after, []byte("\n")); more {
				after = rest
			}
		}
		trace = after
	}
	if len(trace) > maxTrace {
		trace = trace[:maxTrace]
		trace = trace[:bytes.LastIndexByte(trace, '\n')+1]
	}
	return string(trace)
}
