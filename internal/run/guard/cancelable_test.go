package guard

import (
	"context"
	"testing"
)

// notifying is a context like those of package cancelable.
type notifying struct {
	context.Context
	funcs []func()
}

func (n *notifying) OnEnd(f func()) (stop func() bool) {
	n.funcs = append(n.funcs, f)
	return nil
}

func TestAContextThatNotifiesGetsTheFuncs(t *testing.T) {
	ctx, sum := &notifying{Context: context.Background()}, 0
	testGuard.OnDone(ctx, func() { sum++ })
	OnDoneWith(ctx, testGuard, func(n int, _ context.Context) { sum += n }, 2)
	for _, f := range ctx.funcs {
		f()
	}
	if sum != 3 {
		t.Errorf("the sum of the calls is %d", sum)
	}
}
