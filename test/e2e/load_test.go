package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/loadgen"
)

// load is a mixed load of single requests without retries.
type load struct {
	relay     *relay
	namespace string
	run       string    // label value of all objects that this run creates
	paths     []string  // of the reads; nil: a mix for an administrator
	struck    time.Time // when a server had been killed, frozen or cut off; zero: none was

	mu      sync.Mutex
	reads   []sample
	creates []sample
}

// sample is the outcome of one request.
type sample struct {
	id         int
	start      time.Time
	took       time.Duration
	code       int
	retryAfter string
	body       string
	err        error
}

func (s sample) String() string {
	return fmt.Sprintf("#%d at %s after %v: HTTP %d Retry-After %q %v %.200s",
		s.id, s.start.Format("15:04:05.000"), s.took, s.code, s.retryAfter, s.err, s.body)
}

// readPath returns one of the reads in the mix: quorum and cached, core and
// named groups, single objects and lists, and discovery.
func (l *load) readPath(i int) string {
	if l.paths != nil {
		return l.paths[i%len(l.paths)]
	}
	paths := []string{
		"/api/v1/namespaces/" + l.namespace + "/configmaps?limit=10",
		"/api/v1/namespaces/default",
		"/apis/apps/v1/deployments?resourceVersion=0",
		"/api/v1/pods?resourceVersion=0",
		"/apis/apps/v1",
		"/version",
	}
	return paths[i%len(paths)]
}

const createEvery = 5 // one request in five is a create

// startUntil sends rate requests a second until stop is closed: a request is
// begun when it is due, as far as [requests] allows.
func (l *load) startUntil(rate int, stop <-chan struct{}) (wait func()) {
	requests := newRequests()
	done := make(chan struct{})
	go func() {
		defer close(done)
		loadgen.Pace(rate, stop, func(i int) { requests.Go(func() { l.one(i) }) })
	}()
	return func() {
		<-done
		requests.Wait()
	}
}

// begin sends rate requests a second until stop is called, which waits for the last response.
func (l *load) begin(rate int) (stop func()) {
	stopped := make(chan struct{})
	began := time.Now()
	wait := l.startUntil(rate, stopped)
	return sync.OnceFunc(func() {
		close(stopped)
		took := time.Since(began)
		wait()
		l.relay.t.Logf("%.0f requests a second for %v", float64(len(l.reads)+len(l.creates))/took.Seconds(), took.Round(time.Second))
	})
}

// awaitMore waits until n more requests have been answered.
func (l *load) awaitMore(n int) {
	l.mu.Lock()
	answered := len(l.reads) + len(l.creates)
	l.mu.Unlock()
	l.awaitRequests(answered + n)
}

// awaitRequests waits until n requests have been answered.
func (l *load) awaitRequests(n int) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for range tick.C {
		l.mu.Lock()
		answered := len(l.reads) + len(l.creates)
		l.mu.Unlock()
		if answered >= n {
			return
		}
	}
}

func (l *load) one(i int) {
	method, path, body := http.MethodGet, l.readPath(i), ""
	if i%createEvery == 0 {
		method, path = http.MethodPost, "/api/v1/namespaces/"+l.namespace+"/configmaps"
		body = fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"load-","labels":{"run":%q,"id":"%d"}}}`, l.run, i)
	}
	s := sample{id: i, start: time.Now()}
	var header http.Header
	var answer []byte
	s.code, header, answer, s.err = l.relay.request(method, path, body)
	s.took = time.Since(s.start)
	s.retryAfter = header.Get("Retry-After")
	if s.code >= 400 {
		s.body = string(answer)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if method == http.MethodPost {
		l.creates = append(l.creates, s)
	} else {
		l.reads = append(l.reads, s)
	}
}

// checkReads fails the test for every read that did not succeed, unless its response had
// begun when the server was struck: no other server can send the rest.
func (l *load) checkReads(t *testing.T) {
	t.Helper()
	failed := 0
	for _, s := range l.reads {
		if s.code == http.StatusOK && errors.Is(s.err, io.ErrUnexpectedEOF) && s.start.Before(l.struck) {
			t.Logf("read broken off: %v", s)
		} else if s.err != nil || s.code != http.StatusOK {
			t.Errorf("read failed: %v", s)
			failed++
		}
	}
	t.Logf("%d reads, %d failed, the slowest: %v", len(l.reads), failed, l.slowestRead())
}

// slowestRead returns the slowest read.
func (l *load) slowestRead() sample {
	return slices.MaxFunc(l.reads, func(a, b sample) int { return int(a.took - b.took) })
}

// checkCreates compares the creates with the cluster: no object exists twice,
// each confirmed one exists, and each other create was reported as lost, by 502
// or 504 without Retry-After. It returns how many were reported lost. Only the long
// runs count a 504, the answer for a silent server: on a busy machine, any server can be silent.
func (l *load) checkCreates(t *testing.T) (lost int) {
	t.Helper()
	code, _, body, err := l.relay.request(http.MethodGet, "/api/v1/namespaces/"+l.namespace+"/configmaps?labelSelector=run%3D"+l.run, "")
	if err != nil || code != http.StatusOK {
		t.Fatalf("list what was created: HTTP %d %v %s", code, err, body)
	}
	var list struct {
		Items []struct {
			Metadata struct{ Labels map[string]string }
		}
	}
	if err := json.Unmarshal(body, &list); err != nil {
		t.Fatal(err)
	}
	objects := make(map[string]int)
	for _, item := range list.Items {
		objects[item.Metadata.Labels["id"]]++
	}
	reported := 0
	for _, s := range l.creates {
		n := objects[fmt.Sprint(s.id)]
		switch {
		case n > 1:
			t.Errorf("create #%d was made %d times", s.id, n)
		case s.code == http.StatusCreated && n != 1:
			t.Errorf("create #%d was confirmed and is not there", s.id)
		case s.code == http.StatusCreated:
		case (s.code == http.StatusBadGateway || s.code == http.StatusGatewayTimeout) && s.retryAfter == "" && strings.Contains(s.body, `"kind":"Status"`):
			if reported++; longRun || s.code == http.StatusBadGateway {
				lost++
			}
		default:
			t.Errorf("create not confirmed and not reported as lost: %v", s)
		}
	}
	t.Logf("%d creates, %d confirmed, %d reported as possibly lost; %d objects", len(l.creates), len(l.creates)-reported, reported, len(list.Items))
	return lost
}
