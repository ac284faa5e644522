package testread

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// refusalPause is for how long a server gets no storage reads after a 401, 403 or 404. They would not reach its
// storage, and would fill its audit log.
const refusalPause = time.Hour

// Result is the result of one read.
type Result struct {
	failure          string // empty if the read does not count against the server
	late, throttled  bool
	untested         bool // the read was not sent, or has not reached what it tests
	refused          bool // a storage read has got a 401, 403 or 404, or there is no credential for it
	retryAfter, took time.Duration
}

func (r Result) overloaded() bool { return r.late || r.throttled }
func (r Result) served() bool     { return r.failure == "" && !r.throttled && !r.untested }

func lateRead(timeout time.Duration) Result {
	return Result{failure: fmt.Sprint("no response within ", timeout.Round(100*time.Millisecond)), late: true}
}

var testReadGuard = guard.At("test read")

// Read sends a test read, and records its result.
func (t *Tester) Read(ctx context.Context, m *Server, kind Kind, timeout time.Duration) Result {
	began := time.Now()
	r := Result{untested: true} // after a panic
	if kind == StorageTest {
		testReadGuard.Do(func() { r = readStorage(ctx, m, timeout) })
	} else {
		r = t.awaitCacheRead(ctx, m, timeout)
	}
	if ctx.Err() != nil {
		return Result{untested: true}
	}
	r.took = time.Since(began)
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State.tests[kind].record(r, time.Now())
	return r
}

func (s *testState) record(r Result, now time.Time) {
	if r.failure != "" {
		s.failedAt = now
	}
	if !r.served() {
		s.unservedAt = now
	}
	if r.retryAfter > 0 {
		s.retryAt = now.Add(r.retryAfter)
	}
	if r.overloaded() {
		s.overloadedAt = now
	}
	if r.refused {
		s.pausedUntil = now.Add(refusalPause)
	}
}

// awaitCacheRead lets a late request finish, because cancelling it would close the probes' connection to a server
// that is only far away.
func (t *Tester) awaitCacheRead(ctx context.Context, m *Server, timeout time.Duration) Result {
	result := make(chan Result, 1)
	t.Cluster.RunTask(func(ctx context.Context) {
		var sent Result // a panic does not count against the server
		testReadGuard.Do(func() { sent = readCache(ctx, m) })
		result <- sent
	})
	select {
	case r := <-result:
		return r
	case <-time.After(timeout):
		return lateRead(timeout)
	case <-ctx.Done():
		return Result{}
	}
}

// readCache sends the request for the cluster's UID. A 401, 403 or 404 counts as served.
func readCache(ctx context.Context, m *Server) Result {
	uid, e := m.ReadUID(ctx)
	if uid != "" || e.Withheld || e.Unauthenticated {
		return Result{}
	}
	return Result{failure: e.Failure, throttled: e.Throttled, retryAfter: e.RetryAfter}
}

// readStorage reads the same namespace from etcd. The timeout leaves out the time to connect, but both together
// take at most storageReadTimeout.
func readStorage(ctx context.Context, m *Server, timeout time.Duration) Result {
	if has, err := hasCredential(ctx, m); !has {
		return Result{untested: true, refused: err == nil}
	}
	ctx, cancel := context.WithTimeout(ctx, storageReadTimeout)
	defer cancel()
	r, waited, sent := getBesideProbes(ctx, m, clusteruid.Path)
	switch {
	case !sent: // the open connections may work
		return Result{untested: true}
	case r.Code == http.StatusTooManyRequests:
		return Result{throttled: true, retryAfter: r.RetryAfter}
	case r.Code >= http.StatusInternalServerError:
		m.Disconnect() // a load balancer may take a new connection to another server
		return Result{failure: fmt.Sprintf("returns HTTP %d to %s", r.Code, clusteruid.Path), retryAfter: r.RetryAfter}
	case r.Code >= http.StatusMultipleChoices:
		return Result{untested: true, refused: true}
	case r.Kind == health.Timeout, waited > timeout:
		return lateRead(min(timeout, storageReadTimeout))
	case r.Err != nil:
		return Result{failure: r.Err.Error()}
	}
	return Result{}
}

// getBesideProbes sends a GET that may hang, without occupying the probes' connection. waited leaves out the time to
// connect. sent is false if the request has not reached the server with a credential.
func getBesideProbes(ctx context.Context, m *Server, target string) (r health.Result, waited time.Duration, sent bool) {
	var connected time.Time
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = time.Now() }})
	r = m.Get(ctx, target)
	if connected.IsZero() || r.Unconnected || r.CredentialErr != nil || r.Kind == health.Local {
		return r, 0, false
	}
	return r, time.Since(connected), true
}

// hasCredential reports whether a read would carry a credential now.
func hasCredential(ctx context.Context, m *Server) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, promptRead)
	defer cancel()
	return m.HasCredential(ctx)
}
