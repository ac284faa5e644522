package daemon

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/frontend"
)

// testBindTimeout bounds the lookups of host names in [bindError.resolved], during which no reload can begin.
const testBindTimeout = 2 * time.Second

// bindError rejects a reload because a new listener cannot bind its address. Its cause may go away without a
// change of the configuration file.
type bindError struct {
	error
	added    []*frontend.Listener // the failed one is first, so that the others stay closed while it still fails
	replaced []*frontend.Listener
}

func (e *bindError) Unwrap() error { return e.error }

// openListeners opens the added listeners, whose addresses may overlap with those of the replaced ones. After an
// error, the caller has to close them.
func openListeners(ctx context.Context, added, replaced []*frontend.Listener) error {
	for i, l := range added {
		err := l.Open(ctx, replaced...)
		if errors.As(err, new(*net.OpError)) {
			return &bindError{error: err, added: slices.Concat(added[i:], added[:i]), replaced: replaced}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resolved reports whether the added listeners can be opened now, and closes them again. It opens them
// together, because they may conflict with each other. The caller holds the reloader's lock.
func (e *bindError) resolved(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, testBindTimeout)
	defer cancel()
	err := openListeners(ctx, e.added, e.replaced)
	for _, l := range e.added {
		l.Close()
	}
	if again, ok := errors.AsType[*bindError](err); ok {
		e.added = again.added
	}
	return err == nil
}
