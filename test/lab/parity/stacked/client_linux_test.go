package stacked

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	configMaps     = "/api/v1/namespaces/default/configmaps"
	leases         = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
	requestTimeout = 10 * time.Second

	// The defaults of kube-scheduler's leader election, whose requests time out after half the deadline.
	retryPeriod   = 2 * time.Second
	renewDeadline = 10 * time.Second
)

// client repeats no request. Like client-go, it uses one HTTP/2 connection to an https URL.
type client struct {
	*http.Client
	url string
}

func newClient(t *testing.T, url string) client {
	transport := &http.Transport{TLSClientConfig: cluster.TLSConfig(), ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return client{&http.Client{Transport: transport}, url}
}

func (c client) open(ctx context.Context, method, path, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if req.Header.Set("Content-Type", "application/json"); method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/apply-patch+yaml")
	}
	return c.Do(req)
}

// send returns an error unless the whole response arrives in time, and is a success.
func (c client) send(ctx context.Context, method, path, body string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := c.open(ctx, method, path, body)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), err
}

type object struct {
	Metadata struct{ Name, ResourceVersion string }
}

func (c client) create(ctx context.Context) (o object, err error) {
	text, err := c.send(ctx, http.MethodPost, configMaps, `{"metadata":{"generateName":"load-"}}`)
	if err == nil {
		err = json.Unmarshal([]byte(text), &o)
	}
	return o, err
}

// workload is what a controller does through a front. It also creates objects directly at the other API
// servers, which shows how stale its watch is.
type workload struct {
	front    client
	direct   []client
	stopped  chan struct{}
	requests sync.WaitGroup

	failedReads, failedWrites, lostLeases atomic.Int32
	created, seen                         sync.Map // time.Time by the object's name
}

func startWorkload(t *testing.T, front client, direct ...client) *workload {
	w, ctx := &workload{front: front, direct: direct, stopped: make(chan struct{})}, t.Context()
	var first object
	await(t, "a first write", func() (err error) { first, err = front.create(ctx); return err })
	await(t, "the lease", func() error { return w.renewLease(ctx) })
	go w.watch(ctx, first.Metadata.ResourceVersion)
	for _, query := range []string{"", "?resourceVersion=0"} {
		w.every(ctx, 200*time.Millisecond, func() {
			if _, err := front.send(ctx, http.MethodGet, "/api/v1/namespaces/default"+query, ""); err != nil {
				w.failedReads.Add(1)
			}
		})
	}
	w.every(ctx, 500*time.Millisecond, func() {
		if _, err := front.create(ctx); err != nil {
			w.failedWrites.Add(1)
		}
	})
	w.every(ctx, 200*time.Millisecond, func() { w.createDirectly(ctx) })
	w.requests.Go(func() { w.holdLease(ctx) })
	return w
}

// every calls f at a fixed rate, whatever has become of earlier calls.
func (w *workload) every(ctx context.Context, period time.Duration, f func()) {
	w.requests.Go(func() {
		for tick := time.Tick(period); w.wait(ctx, tick); {
			w.requests.Go(f)
		}
	})
}

func (w *workload) wait(ctx context.Context, timer <-chan time.Time) bool {
	select {
	case <-timer:
		return true
	case <-w.stopped:
	case <-ctx.Done():
	}
	return false
}

func (w *workload) createDirectly(ctx context.Context) error {
	o, err := w.direct[rand.IntN(len(w.direct))].create(ctx)
	if err == nil {
		w.created.Store(o.Metadata.Name, time.Now())
	}
	return err
}

func (w *workload) renewLease(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewDeadline/2)
	defer cancel()
	_, err := w.front.send(ctx, http.MethodPatch, leases+"/leader?fieldManager=test", fmt.Sprintf(
		`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"leader"},"spec":{"renewTime":%q}}`,
		time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")))
	return err
}

// holdLease renews a Lease by the rules of client-go's leader election.
func (w *workload) holdLease(ctx context.Context) {
	for w.wait(ctx, time.After(retryPeriod)) {
		round, cancel := context.WithTimeout(ctx, renewDeadline)
		for w.renewLease(round) != nil && round.Err() == nil {
			time.Sleep(retryPeriod)
		}
		if round.Err() != nil {
			w.lostLeases.Add(1)
		}
		cancel()
	}
}

// watch continues from the last version when a watch ends, and starts over after an error event such as
// 410. An informer does the same, but with a longer backoff.
func (w *workload) watch(ctx context.Context, version string) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		resp, err := w.front.open(ctx, http.MethodGet, configMaps+"?watch=true&resourceVersion="+version, "")
		if err != nil {
			continue
		}
		for events := json.NewDecoder(resp.Body); resp.StatusCode == http.StatusOK; {
			var event struct{ Object object }
			if events.Decode(&event) != nil {
				break
			}
			w.seen.LoadOrStore(event.Object.Metadata.Name, time.Now())
			version = event.Object.Metadata.ResourceVersion
		}
		resp.Body.Close()
	}
}

// awaitCurrent waits until the watch has had every object, including a new one, and a write succeeds. It
// returns the longest time by which an event was late.
func (w *workload) awaitCurrent(t *testing.T) (staleness time.Duration) {
	await(t, "a direct write", func() error { return w.createDirectly(t.Context()) })
	until := time.Now()
	await(t, "the watch", func() error {
		for name, at := range w.created.Range {
			if seen, ok := w.seen.Load(name); ok {
				staleness = max(staleness, seen.(time.Time).Sub(at.(time.Time)))
			} else if !at.(time.Time).After(until) {
				return fmt.Errorf("it has not shown %s", name)
			}
		}
		return nil
	})
	await(t, "a write", func() error { _, err := w.front.create(t.Context()); return err })
	return staleness
}

// finish waits for the requests in flight, and returns a cell of the table.
func (w *workload) finish(t *testing.T) string {
	close(w.stopped)
	w.requests.Wait()
	staleness := w.awaitCurrent(t).Seconds()
	return fmt.Sprintf("%d / %d / %.1f s / %d", w.failedReads.Load(), w.failedWrites.Load(), staleness, w.lostLeases.Load())
}
