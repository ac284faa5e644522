package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// decisionTimeout is how long anything except a reload may take. An
	// operation that waits for a lock gives up before that and names the lock.
	decisionTimeout = 20 * time.Second

	// cancelGrace is how long an operation may take to return an error after its
	// time is up.
	cancelGrace = time.Second
)

var operationGuard = guarded.At("operation of the control socket")

// errFailed is the error of an operation that panicked. The log has the
// details.
var errFailed = errors.New("kuberelay failed during this operation: see its log")

// timeoutError reports that an operation exceeded its time limit. It may still be running.
type timeoutError struct {
	after   time.Duration
	stalled error // the part that is stuck; nil if unknown
}

func (e *timeoutError) Error() string {
	text := fmt.Sprintf("no result after %v; the operation may still take effect", e.after)
	if e.stalled != nil {
		text += "; " + e.stalled.Error()
	}
	return text
}

// perform runs an operation on a goroutine of its own, because it may hang. Its
// context ends after the limit.
func (c *Control) perform(ctx context.Context, limit time.Duration, do func(context.Context) (any, error)) (any, error) {
	type result struct {
		value any
		err   error
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	late := time.NewTimer(limit + cancelGrace)
	defer late.Stop()
	done := make(chan result, 1)
	outcome := result{err: errFailed} // replaced unless do panics
	operationGuard.Go(func() { outcome.value, outcome.err = do(ctx) }, cancel, func() { done <- outcome })
	select {
	case r := <-done:
		return r.value, r.err
	case <-late.C:
		return nil, &timeoutError{limit, c.options.checkStalled()}
	}
}
