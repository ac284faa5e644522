package testread

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// testedAt returns a cluster whose servers send their reads to fake API servers, as the health checks do.
func testedAt(t *testing.T, all ...*fakeapi.Server) *fakeCluster {
	c := newFakeCluster(t)
	for _, s := range all {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(s.CAPEM)
		prober := health.NewHTTPProber(health.HTTPProberOptions{
			TLS: func(health.Target) *tls.Config { return &tls.Config{RootCAs: roots} },
		})
		t.Cleanup(func() { prober.Forget(s.Addr) })
		at := health.Target{ID: s.Addr, URL: &url.URL{Scheme: "https", Host: s.Addr}}
		m := c.add(s.Addr)
		m.get = func(ctx context.Context, target string) health.Result { return prober.Probe(ctx, at, target, false) }
		m.readUID = func(ctx context.Context) (string, error) { return prober.ClusterIdentity(ctx, at) }
	}
	return c
}

// test/sim has the times and the triggers.
func TestWhichReadsOpenABreaker(t *testing.T) {
	t.Parallel()
	fails, forbids := fakeapi.Text(500, "no"), fakeapi.Text(403, "no")
	for name, want := range map[string]struct {
		first, other, last http.Handler
		reads              int
		opens              bool
	}{
		"a 403 passes":               {forbids, fails, fails, 1, false},
		"the other server fails too": {fails, fails, fails, 2, false},
		"the error has ended":        {fails, forbids, forbids, 3, false},
		"two errors":                 {fails, forbids, fails, 3, true},
		"throttling":                 {fakeapi.APF(), forbids, fakeapi.APF(), 3, true},
		"a truncated response":       {fails, forbids, fakeapi.RSTMidBody(100, 10), 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			// A busy machine can make a read late, which is a failure of its own.
			polling.Schedule{Interval: time.Millisecond, Timeout: time.Minute}.Retry(t, func() error {
				all := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})}
				all[0].Handle(clusteruid.Path, want.first, want.last)
				all[1].Handle(clusteruid.Path, want.other)
				c := testedAt(t, all...)
				test{c.tests, CacheTest, c.Server(all[0].Addr), c.Server(all[1].Addr), "bastion-2"}.run(t.Context())
				reads, cause := len(all[0].Requests(clusteruid.Path))+len(all[1].Requests(clusteruid.Path)), c.members[0].cause
				if reads != want.reads || strings.HasSuffix(cause, "peer bastion-2") != want.opens {
					return fmt.Errorf("%d reads, and the cause %q", reads, cause)
				}
				return nil
			})
		})
	}
}

func TestACacheReadReportsItsFailureWithoutTheURL(t *testing.T) {
	t.Parallel()
	all := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})}
	all[0].Handle(clusteruid.Path, fakeapi.Text(500, "no"))
	all[1].Down()
	c := testedAt(t, all...)
	for i, want := range []struct{ separator, failure string }{
		{" ", "returns HTTP 500 to /api/v1/namespaces/kube-system"},
		{": ", "connection refused"},
	} {
		m := c.Server(all[i].Addr)
		text := "cluster identity unknown: " + all[i].URL + want.separator + want.failure
		if _, got := m.ReadUID(t.Context()); got.Error() != text {
			t.Errorf("the error is %q, want %q", got.Error(), text)
		}
		if got := readCache(t.Context(), m); got.failure != want.failure {
			t.Errorf("the failure is %q, want %q", got.failure, want.failure)
		}
	}
}

func TestResponsesThatFailAReadFromStorage(t *testing.T) {
	t.Parallel()
	type result struct{ fails, served, pauses bool }
	for name, c := range map[string]struct {
		response   http.Handler // nil if the port is closed
		credential bool
		want       result
	}{
		"a success":         {fakeapi.Text(200, "{}"), true, result{served: true}},
		"a 5xx":             {fakeapi.Text(504, "no"), true, result{fails: true}},
		"a lost connection": {fakeapi.RSTMidBody(100, 10), true, result{fails: true}},
		"a 429":             {fakeapi.APF(), true, result{}},
		"a 403":             {fakeapi.Text(403, "no"), true, result{pauses: true}},
		"no new connection": {nil, true, result{}},
		"no credential":     {fakeapi.Text(500, "no"), false, result{pauses: true}},
	} {
		t.Run(name, func(t *testing.T) {
			all := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{})}
			if c.response == nil {
				all[0].Down()
			} else {
				all[0].Handle(clusteruid.Path, c.response)
			}
			cluster := testedAt(t, all...)
			cluster.members[0].noCredential = !c.credential
			m := cluster.Server(all[0].Addr)
			r := cluster.tests.Read(t.Context(), m, StorageTest, storageReadTimeout)
			if got := (result{r.failure != "", r.served(), !cluster.tests.Testable(m, StorageTest)}); got != c.want {
				t.Errorf("got %+v from %+v, want %+v", got, r, c.want)
			}
		})
	}
}

func TestAThrottledOrUnsentCacheReadExcusesALateStorageRead(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fakeapi.Server){
		"a 429":             func(s *fakeapi.Server) { s.Handle(clusteruid.Path, fakeapi.APF()) },
		"no new connection": (*fakeapi.Server).Down,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{})}
			fault(all[0])
			c := testedAt(t, all...)
			ctx := t.Context()
			queue := queueCheck{tests: c.tests, server: c.Server(all[0].Addr), deadline: time.Now().Add(time.Minute)}
			stop := queue.accompany(ctx)
			defer stop()
			if !queue.mayQueue(ctx) {
				t.Error("the storage read would count against the server")
			}
		})
	}
}
