package balancer_test

import (
	"fmt"

	"github.com/kuberelay/kuberelay/balancer"
)

// A request fails at the healthiest upstream, and is retried at the other one.
func Example() {
	pool := balancer.NewPool[string](balancer.DefaultConfig(), balancer.Options{})
	pool.Set([]balancer.Member[string]{
		{ID: "a", Value: "https://a.example:6443", Class: balancer.Ready},
		{ID: "b", Value: "https://b.example:6443", Class: balancer.Suspect},
	})

	request := balancer.Request{Key: "alice", Kind: balancer.QuorumRead}
	for _, outcome := range []balancer.Outcome{balancer.Failure, balancer.Success} {
		attempt, ok := pool.Pick(request)
		if !ok {
			break // no upstream is left
		}
		fmt.Println("sending to", attempt.Value())
		attempt.Report(outcome)
		attempt.Done()
		if outcome == balancer.Success || !pool.Retry(false, nil) {
			break
		}
		request.Tried = append(request.Tried, attempt.ID())
	}

	// Output:
	// sending to https://a.example:6443
	// sending to https://b.example:6443
}
