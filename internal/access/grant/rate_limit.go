package grant

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/lock"
)

// A client or person may make requestBurst requests at once, and then one per requestInterval.
const (
	requestBurst    = 10
	requestInterval = 5 * time.Second
)

var errRateLimited = clientError(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests,
	"you have requested too often: wait a few seconds")

// clientQueue lets only one client at a time wait for the lock on decisions, so that clients cannot hold up
// operators, who need the same lock. It is safe for concurrent use.
type clientQueue struct {
	turn *lock.Mutex

	mu       sync.Mutex
	busy     map[string]bool          // guarded by mu: the clients and persons with a call under way
	limiters map[string]*rate.Limiter // guarded by mu: for clients with recent requests
}

func newClientQueue() *clientQueue {
	return &clientQueue{
		turn: lock.New("another request for a grant", decision.Timeout, nil),
		busy: make(map[string]bool), limiters: make(map[string]*rate.Limiter),
	}
}

// take waits for a client's turn, which lasts until done is called. It fails at once if the client has
// another call under way, or if rateLimited is set and the client exceeds its rate limit.
func (t *clientQueue) take(ctx context.Context, client string, rateLimited bool) (done func(), err error) {
	if !t.begin(client, rateLimited) {
		return nil, errRateLimited
	}
	if err := t.turn.Await(ctx, decision.Timeout); err != nil {
		t.end(client)
		return nil, err
	}
	return func() {
		t.turn.Unlock()
		t.end(client)
	}, nil
}

func (t *clientQueue) begin(client string, rateLimited bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.busy[client] {
		return false
	}
	if rateLimited {
		maps.DeleteFunc(t.limiters, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= requestBurst })
		if t.limiters[client] == nil {
			t.limiters[client] = rate.NewLimiter(rate.Every(requestInterval), requestBurst)
		}
		if !t.limiters[client].Allow() {
			return false
		}
	}
	t.busy[client] = true
	return true
}

func (t *clientQueue) end(client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, client)
}
