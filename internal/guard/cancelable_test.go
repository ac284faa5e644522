package guard

import (
	"context"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cancelable"
)

func TestWhoeverEndsACancelableContextDoesNotWait(t *testing.T) {
	ctx, cancel := cancelable.WithCause(context.Background())
	called := make(chan int)
	tested.OnDone(ctx, func() { called <- 1 })
	OnDoneWith(ctx, tested, func(n int, _ context.Context) { called <- n }, 2)
	cancel(nil)
	if sum := <-called + <-called; sum != 3 {
		t.Errorf("the sum of the calls is %d", sum)
	}
}
