package daemon_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

var (
	serves      = fakeapi.Text(http.StatusOK, "{}")
	failsAlways = fakeapi.Status(http.StatusInternalServerError, "InternalError", "Internal error occurred", 0)
)

// repeat has a client send a request every half second for 20 s.
func repeat(r *testdaemon.Shared, token, method, path string) {
	for range 40 {
		time.Sleep(time.Second / 2)
		r.Do(method, path, "", "Authorization", "Bearer "+token)
	}
}

func wantOutage(r *testdaemon.Shared, when string, want bool) {
	r.T.Helper()
	s := r.Daemon.Status()
	if c := s.Clusters[0]; (c.Outage != "") != want {
		r.T.Errorf("%s: the outage is %q, want one: %t", when, c.Outage, want)
	}
	if want && !hasError(s) {
		r.T.Errorf("%s: there is no error among %+v", when, s.Problems)
	}
}

func hasError(s admin.Status) bool {
	return slices.ContainsFunc(s.Problems, func(p admin.Problem) bool { return p.Severity == "error" })
}

func TestReadyServersThatFailEveryRequestHaveAnOutage(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		r.Handle("GET "+testdaemon.Pods, serves)
		repeat(r, testdaemon.AliceToken, "GET", testdaemon.Pods)
		r.Handle("GET "+testdaemon.Pods, failsAlways)
		repeat(r, testdaemon.AliceToken, "GET", testdaemon.Pods)
		wantOutage(r, "after the failures", true)
		listPods(r, testdaemon.AliceToken)
		r.Do("GET", "/version", "", "Authorization", "Bearer "+testdaemon.AliceToken)
		wantOutage(r, "after /version was served", true)
		r.Handle("GET "+testdaemon.Pods, serves)
		time.Sleep(time.Second)
		listPods(r, testdaemon.AliceToken)
		wantOutage(r, "after the repair", false)
	})
}

func TestFailingHealthChecksAreNoOutageWhileRequestsSucceed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		r.Handle("GET "+testdaemon.Pods, serves)
		repeat(r, testdaemon.AliceToken, "GET", testdaemon.Pods)
		r.Handle("/readyz", fakeapi.Text(http.StatusInternalServerError, "[-]poststarthook/a failed: reason withheld\n"))
		r.AwaitState(0, "DEGRADED")
		r.AwaitState(1, "DEGRADED")
		wantOutage(r, "with only earlier successes", true)
		repeat(r, testdaemon.AliceToken, "GET", testdaemon.Pods)
		wantOutage(r, "with new successes", false)
		r.AwaitMetric(`kuberelay_latest_requests_served{cluster="test"}`, "1")
		if s := r.Daemon.Status(); !hasError(s) {
			t.Errorf("the failing check is no error: %+v", s.Problems)
		}
		time.Sleep(2 * time.Minute)
		wantOutage(r, "without requests", true)
	})
}

func TestOneClientsFailingLoopIsNoOutage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, path string
		bobIsServed  bool
	}{
		"an admission webhook":  {"POST", testdaemon.Secrets, false},
		"an aggregated API":     {"GET", "/apis/metrics.k8s.io/v1beta1/pods", false},
		"a conversion webhook":  {"GET", "/apis/example.org/v1/widgets", false},
		"a node":                {"GET", testdaemon.Pods + "/p/log", false},
		"an undecodable object": {"GET", testdaemon.Secrets, true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.StartShared(t, 2)
			r.Handle("GET "+testdaemon.Pods, serves)
			r.Handle(c.method+" "+c.path, failsAlways)
			if c.bobIsServed {
				listPods(r, testdaemon.BobToken)
			}
			repeat(r, testdaemon.AliceToken, c.method, c.path)
			if !r.Daemon.Status().Clusters[0].Failing {
				t.Error("her requests have not failed")
			}
			wantOutage(r, "during her loop", false)
		})
	}
}

func TestOneProgramsFailingLoopIsNoOutageOfASingleListener(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		r.Handle("GET "+testdaemon.Pods, serves)
		r.Handle("GET "+testdaemon.Secrets, failsAlways)
		r.Do("GET", testdaemon.Pods, "")
		for _, path := range []string{testdaemon.Secrets, testdaemon.Pods} {
			for range 40 {
				time.Sleep(time.Second / 2)
				r.Do("GET", path, "")
			}
			c := r.Daemon.Status().Clusters[0]
			if !c.Failing || (c.Outage != "") != (path == testdaemon.Pods) {
				t.Errorf("after requests for %s: failing is %t, and the outage %q", path, c.Failing, c.Outage)
			}
			r.Handle("GET "+testdaemon.Pods, failsAlways)
		}
	})
}
