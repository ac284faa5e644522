package testread

import (
	"context"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
)

// A read from storage is also late if it waits in a queue of API Priority and Fairness, which one tenant can fill.
// Open streams and other priority levels then work, so nothing may be closed. A read from the watch cache waits
// in the same queues, and tells the cases apart:
//
//	the cache read           the server
//	is prompt                has lost its storage
//	is late or throttled     queues
//	gets 504 or no response  hangs

const (
	// queueCheckTarget has a timeout, so that a server responds however long its queue is.
	queueCheckTarget        = clusteruid.Target + "&timeout=8s"
	queueCheckTargetTimeout = 8 * time.Second
	// queueCheckTimeout counts from the start of the test. It also exceeds the 15 s after which a queue rejects a
	// request without a timeout.
	//
	// Source: k8s.io/apiserver, getRequestWaitContext in pkg/server/filters/priority-and-fairness.go.
	queueCheckTimeout = 17 * time.Second
)

// queueCheck finds out whether a server queues the reads of one storage test, or clients' overdue requests.
type queueCheck struct {
	tests    *Tester
	server   *Server
	deadline time.Time
	results  []<-chan bool // of [queueCheck.readCache]
}

func (t *Tester) newQueueCheck(m *Server) *queueCheck {
	return &queueCheck{tests: t, server: m, deadline: time.Now().Add(queueCheckTimeout)}
}

// MayQueue sends a cache read, and returns false if that shows that the server does not queue.
func (t *Tester) MayQueue(ctx context.Context, m *Server) bool {
	return t.newQueueCheck(m).readCache(ctx)
}

// accompany sends a cache read, unless stop is called within promptRead. A cache read after the storage read
// would miss a queue that has just emptied.
func (q *queueCheck) accompany(ctx context.Context) (stop func()) {
	stopped := make(chan struct{})
	result := make(chan bool, 1)
	q.results = append(q.results, result)
	q.tests.Cluster.RunTask(func(context.Context) {
		mayQueue := false
		select {
		case <-stopped:
		case <-time.After(promptRead):
			mayQueue = q.readCache(ctx)
		}
		result <- mayQueue
	})
	return func() { close(stopped) }
}

// readCache returns false if its read shows that the server does not queue.
func (q *queueCheck) readCache(ctx context.Context) (mayQueue bool) {
	ctx, cancel := context.WithDeadline(ctx, q.deadline)
	defer cancel()
	var (
		r      health.Result
		waited time.Duration
		sent   bool // false after a panic
	)
	testReadGuard.Do(func() { r, waited, sent = getBesideProbes(ctx, q.server, queueCheckTarget) })
	switch {
	case !sent:
		return true
	case r.Kind == health.Timeout:
		return false
	case r.Code == 0 && waited >= queueCheckTargetTimeout: // the server aborts a response that its handler had begun
		return false
	case r.Code == http.StatusGatewayTimeout && rejectsBeforeTimeout(q.server.Version()):
		return false
	}
	return waited > promptRead || r.Code == http.StatusTooManyRequests
}

// rejectsBeforeTimeout reports whether a server's queue is known to reject a request with 429 after a quarter of
// that request's timeout. In an older server, a request can time out in the queue.
func rejectsBeforeTimeout(v health.Version) bool { return v.Major == 1 && v.Minor >= 29 }

// mayQueue waits for the cache reads, and reports whether a queue can explain a late storage read.
func (q *queueCheck) mayQueue(ctx context.Context) bool {
	for _, result := range q.results {
		select {
		case mayQueue := <-result:
			if mayQueue {
				return true
			}
		case <-ctx.Done():
			return true
		}
	}
	return false
}
