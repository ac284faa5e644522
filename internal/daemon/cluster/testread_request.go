package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// refusalPause is for how long a server gets no storage reads after a 401, 403 or 404. They would not reach its
// storage, and would fill its audit log.
const refusalPause = time.Hour

// testRead is the result of one read.
type testRead struct {
	failure          string // empty if the read does not count against the server
	late, throttled  bool
	untested         bool // the read was not sent, or has not reached what it tests
	refused          bool // a storage read has got a 401, 403 or 404, or there is no credential for it
	retryAfter, took time.Duration
}

func (r testRead) overloaded() bool { return r.late || r.throttled }
func (r testRead) served() bool     { return r.failure == "" && !r.throttled && !r.untested }

func lateRead(timeout time.Duration) testRead {
	return testRead{failure: fmt.Sprint("no response within ", timeout.Round(100*time.Millisecond)), late: true}
}

var testReadGuard = guard.At("test read")

// read sends a test read, and records its result.
func (t *serverTests) read(ctx context.Context, m *member, kind testKind, timeout time.Duration) testRead {
	began := time.Now()
	r := testRead{untested: true} // after a panic
	if kind == storageTest {
		testReadGuard.Do(func() { r = t.readStorage(ctx, m, timeout) })
	} else {
		r = t.awaitCacheRead(ctx, m, timeout)
	}
	if ctx.Err() != nil {
		return testRead{untested: true}
	}
	r.took = time.Since(began)
	t.mu.Lock()
	defer t.mu.Unlock()
	m.tests[kind].record(r, time.Now())
	return r
}

func (s *testState) record(r testRead, now time.Time) {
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
func (t *serverTests) awaitCacheRead(ctx context.Context, m *member, timeout time.Duration) testRead {
	result := make(chan testRead, 1)
	t.cluster.tasks.run(func(ctx context.Context) {
		var sent testRead // a panic does not count against the server
		testReadGuard.Do(func() { sent = t.readCache(ctx, m) })
		result <- sent
	})
	select {
	case r := <-result:
		return r
	case <-time.After(timeout):
		return lateRead(timeout)
	case <-ctx.Done():
		return testRead{}
	}
}

// readCache sends the request for the cluster's UID. A 401, 403 or 404 counts as served.
func (t *serverTests) readCache(ctx context.Context, m *member) testRead {
	uid, e, _ := t.cluster.readUID(ctx, m)
	if uid != "" || e.Withheld || e.Unauthenticated {
		return testRead{}
	}
	// [health.IdentityError] has the cause only in its text.
	failure := strings.TrimPrefix(e.Error(), health.ErrIdentityUnknown.Error()+": ")
	_, failure, _ = strings.Cut(failure, " ") // without the server's URL
	return testRead{failure: failure, throttled: e.Throttled, retryAfter: e.RetryAfter}
}

// readStorage reads the same namespace from etcd. The timeout leaves out the time to connect, but both together
// take at most storageReadTimeout.
func (t *serverTests) readStorage(ctx context.Context, m *member, timeout time.Duration) testRead {
	if has, err := t.hasCredential(ctx, m); !has {
		return testRead{untested: true, refused: err == nil}
	}
	ctx, cancel := context.WithTimeout(ctx, storageReadTimeout)
	defer cancel()
	r, waited, sent := t.getBesideProbes(ctx, m, clusteruid.Path)
	switch {
	case !sent: // the open connections may work
		return testRead{untested: true}
	case r.Code == http.StatusTooManyRequests:
		return testRead{throttled: true, retryAfter: r.RetryAfter}
	case r.Code >= http.StatusInternalServerError:
		t.cluster.prober.storage.Forget(m.upstream.ID) // a load balancer may take a new connection to another server
		return testRead{failure: fmt.Sprintf("returns HTTP %d to %s", r.Code, clusteruid.Path), retryAfter: r.RetryAfter}
	case r.Code >= http.StatusMultipleChoices:
		return testRead{untested: true, refused: true}
	case r.Kind == health.Timeout, waited > timeout:
		return lateRead(min(timeout, storageReadTimeout))
	case r.Err != nil:
		return testRead{failure: r.Err.Error()}
	}
	return testRead{}
}

// getBesideProbes sends a GET that may hang, without occupying the probes' connection. waited leaves out the time to
// connect. sent is false if the request has not reached the server with a credential.
func (t *serverTests) getBesideProbes(ctx context.Context, m *member, target string) (r health.Result, waited time.Duration, sent bool) {
	var connected time.Time
	ctx = withProbeRequests(ctx, m)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = time.Now() }})
	r = t.cluster.prober.storage.Probe(ctx, m.target(), target, false)
	if connected.IsZero() || r.Unconnected || r.CredentialErr != nil || r.Kind == health.Local {
		return r, 0, false
	}
	return r, time.Since(connected), true
}

// hasCredential reports whether a request of the health checks would carry a credential now.
func (t *serverTests) hasCredential(ctx context.Context, m *member) (bool, error) {
	ctx, cancel := context.WithTimeout(auth.Unattended(ctx), promptRead)
	defer cancel()
	lease, err := t.cluster.kubeconfig.Lease(ctx)
	if err != nil || m.tls == nil {
		return false, err
	}
	return !lease.Authorization().IsEmpty() || lease.Certificate() != nil, nil
}

// dialForStorageRead is like dialForProbe, but the end of its connection does not end the address's verification.
func dialForStorageRead(ctx context.Context, _, _ string) (net.Conn, error) {
	return probeRequestsOf(ctx).member.dial(ctx)
}
