//go:build slow

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const (
	alicePods = "/api/v1/namespaces/alice/pods"
	jobPods   = "/api/v1/namespaces/jobs/pods"
	fromStart = "?watch=true&resourceVersion=100"
)

// TestNoisyNeighbour has alice read, write and watch through the death of her API server. Her results
// must be the same whatever another client does. Each neighbour returns once its trouble has begun.
func TestNoisyNeighbour(t *testing.T) {
	issuer := fakeissuer.Start(t)
	for name, neighbour := range map[string]func(*sharedHost){
		"nobody":             func(*sharedHost) {},
		"throttled":          throttledNeighbour,
		"stalled":            stalledNeighbour,
		"vanished":           vanishedNeighbour,
		"flooding":           floodingNeighbour,
		"refused credential": refusedNeighbour,
		"dead cluster":       deadClusterNeighbour,
	} {
		t.Run(name, func(t *testing.T) {
			h := startSharedHost(t, issuer)
			for _, s := range h.servers {
				h.history.Serve(s, alicePods)
				s.Handle("POST "+alicePods, fakeapi.Text(http.StatusCreated, "{}"))
			}
			alice := h.login("alice", "engineering")
			events := json.NewDecoder(alice.expect(http.StatusOK, http.MethodGet, alicePods+fromStart))
			hers := h.history.Serving()
			h.dying, h.surviving = h.servers[hers], h.servers[1-hers]
			work := func(pod string) {
				t.Helper()
				want := h.history.Happen("ADDED", pod)
				if list, err := io.ReadAll(alice.expect(http.StatusOK, http.MethodGet, alicePods)); err != nil || !strings.Contains(string(list), pod) {
					t.Fatalf("the list lacks %s: %s, %v", pod, list, err)
				}
				alice.expect(http.StatusCreated, http.MethodPost, alicePods)
				if got, err := fakeapi.ReadPodEvent(events); got != want || err != nil {
					t.Fatalf("the watch got %v, %v, want %v", got, err, want)
				}
				h.expectReady()
			}
			neighbour(h)
			work("before")
			h.dying.Down()
			work("during")
			work("after")
			if a, b := len(h.dying.Requests("POST "+alicePods)), len(h.surviving.Requests("POST "+alicePods)); a+b != 3 {
				t.Errorf("the servers got %d and %d writes, want 3 in all", a, b)
			}
		})
	}
}

// throttledNeighbour is told to wait for longer than a watch looks for another server.
func throttledNeighbour(h *sharedHost) {
	job := h.jobAt(h.surviving)
	h.handle(jobPods, fakeapi.Respond(http.StatusTooManyRequests, "Too many requests", "Retry-After", "60", "X-Kubernetes-PF-FlowSchema-UID", "jobs"))
	for range 2 {
		job.expect(http.StatusTooManyRequests, http.MethodGet, jobPods)
	}
	h.surviving.Await(jobPods, 2) // its own requests are not held back
}

// stalledNeighbour never reads its watches, whose events do not end.
func stalledNeighbour(h *sharedHost) {
	const watches = 8
	var sent atomic.Int64
	job, padding := h.jobAt(h.surviving), strings.Repeat("x", 32<<10)
	h.handle(jobPods, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		for err := error(nil); err == nil; {
			_, err = fmt.Fprintf(w, `{"type":"ADDED","object":{"metadata":{"resourceVersion":"%d"},"data":"%s"}}`+"\n", 100+sent.Add(1), padding)
		}
	}))
	for range watches {
		job.expect(http.StatusOK, http.MethodGet, jobPods+fromStart)
	}
	var last, unchanged int64
	testdaemon.Eventually(h.t, "the server's writes block", func() bool {
		if current := sent.Load(); current != last {
			last, unchanged = current, 0
		}
		unchanged++
		return last > 2*watches && unchanged > 10
	})
}

// vanishedNeighbour loses its connection while it has open watches.
func vanishedNeighbour(h *sharedHost) {
	const watches = 50
	job, replica := h.jobAt(h.surviving), h.history.Serve(h.surviving, jobPods)
	for range watches {
		job.expect(http.StatusOK, http.MethodGet, jobPods+fromStart)
	}
	replica.Await(watches)
	job.disconnect()
	replica.Await(0)
}

// floodingNeighbour opens watches until it is refused. All of them are resumed along with alice's.
func floodingNeighbour(h *sharedHost) {
	job := h.jobAt(h.dying)
	for _, s := range h.servers {
		h.history.Serve(s, jobPods)
	}
	const maxWatches = 2000 / floodDivisor // in init's defaultLimits
	for range maxWatches {
		job.expect(http.StatusOK, http.MethodGet, jobPods+fromStart)
	}
	job.expect(http.StatusTooManyRequests, http.MethodGet, jobPods+fromStart)
}

// refusedNeighbour has a service account that is deleted.
func refusedNeighbour(h *sharedHost) {
	job := h.login("pipeline", "ci")
	job.expect(http.StatusOK, http.MethodGet, "/api")
	for _, s := range h.servers {
		s.RequireToken("t")
	}
	testdaemon.AwaitStatus(h.t, h.daemon, "the credential is refused", func(s admin.Status) bool {
		code, _ := job.send(http.MethodGet, "/api")
		return code != http.StatusOK && slices.ContainsFunc(s.Credentials, func(c admin.CredentialStatus) bool { return c.Name == "ci" && c.Refused })
	})
}

func deadClusterNeighbour(h *sharedHost) {
	job := h.login("job", "engineering")
	job.expect(http.StatusOK, http.MethodGet, "/clusters/staging/api")
	h.staging.Down()
	testdaemon.Eventually(h.t, "staging is unavailable", func() bool {
		code, _ := job.send(http.MethodGet, "/clusters/staging/api")
		return code == http.StatusServiceUnavailable && h.daemon.Ready() != nil
	})
}
