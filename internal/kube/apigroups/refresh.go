package apigroups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// Get fetches a path of the cluster with an Accept header and returns the body
// and the HTTP status. It must honour ctx and bound the body's size. The error
// is for requests that got no response.
type Get func(ctx context.Context, path, accept string) (body []byte, status int, err error)

// ErrIdle is the error of a [Get] that sends nothing in idle mode. It says nothing about the cluster.
var ErrIdle = errors.New("no client uses the cluster")

// DefaultInterval is how often [Table.Run] refreshes.
const DefaultInterval = 5 * time.Minute

const (
	refreshTimeout = 30 * time.Second // of one refresh: three small GETs
	firstRetry     = 5 * time.Second  // initial backoff after a failure; doubles up to the interval
	minPause       = 2 * time.Second  // minimum time between a refresh and a requested one
)

const apiServicesPath = "/apis/apiregistration.k8s.io/v1/apiservices"

// Refresh reads from the cluster what it serves. If the credential may not read
// a document (403), or an old server does not have it (404, 406, plain
// discovery), that part of the table stays unchanged; this is not an error.
func (t *Table) Refresh(ctx context.Context, get Get) error {
	groupsErr := t.refreshGroups(ctx, get)
	listErr := t.refreshAggregated(ctx, get)
	if !errors.Is(listErr, ErrIdle) {
		t.listFailed.Store(listErr != nil)
	}
	return errors.Join(groupsErr, listErr)
}

// APIServicesFailed reports whether the last refresh has failed to list the APIServices. A list that the
// credential may not read is not a failure.
func (t *Table) APIServicesFailed() bool { return t.listFailed.Load() }

func (t *Table) refreshGroups(ctx context.Context, get Get) error {
	var docs [][]byte
	for _, path := range []string{"/api", "/apis"} {
		doc, ok, err := fetch(ctx, get, path, AcceptDiscovery)
		if err != nil || !ok {
			t.undiscovered.Store(err == nil)
			return err
		}
		docs = append(docs, doc)
	}
	d, err := Parse(docs...)
	t.undiscovered.Store(errors.Is(err, ErrNotAggregated))
	if errors.Is(err, ErrNotAggregated) {
		return nil
	}
	if err != nil {
		return err
	}
	t.Set(d)
	return nil
}

func (t *Table) refreshAggregated(ctx context.Context, get Get) error {
	doc, ok, err := fetch(ctx, get, apiServicesPath, "application/json")
	if err != nil {
		return err
	}
	t.unlisted.Store(!ok)
	if !ok {
		return nil
	}
	s, err := ParseAPIServices(doc)
	if err != nil {
		return err
	}
	t.SetAggregated(s)
	return nil
}

// fetch returns ok = false if the cluster does not have or permit the document.
func fetch(ctx context.Context, get Get, path, accept string) (doc []byte, ok bool, err error) {
	doc, status, err := get(ctx, path, accept)
	if err != nil {
		return nil, false, fmt.Errorf("get %s: %w", path, err)
	}
	switch status {
	case http.StatusOK:
		return doc, true, nil
	case http.StatusForbidden, http.StatusNotFound, http.StatusNotAcceptable:
		return nil, false, nil
	default:
		return nil, false, fmt.Errorf("get %s: HTTP %d", path, status)
	}
}

// RefreshSoon makes [Table.Run] refresh within 2 s. The channel is closed when that refresh has succeeded
// or failed.
func (t *Table) RefreshSoon() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case t.wanted <- struct{}{}:
	default:
	}
	return t.next
}

// begin marks the start of a refresh. It returns the channel that RefreshSoon has handed out, to be closed
// when the refresh ends.
func (t *Table) begin() (done chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.wanted:
	default:
	}
	done = t.next
	t.next = make(chan struct{})
	return done
}

// Run refreshes at once and then every interval ± 10 % (0: [DefaultInterval])
// until ctx ends, and returns ctx's error. A failed refresh is passed to
// onError, when that is set, and tried again after 5 s, then 10 s, and so on up
// to the interval. Each refresh is bounded to 30 s.
func (t *Table) Run(ctx context.Context, get Get, interval time.Duration, onError func(error)) error {
	if interval <= 0 {
		interval = DefaultInterval
	}
	t.running.Store(true)
	retry := min(firstRetry, interval)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-t.wanted:
			timer.Reset(minPause - time.Since(last))
			continue
		case <-timer.C:
		}
		done := t.begin()
		bounded, cancel := context.WithTimeout(ctx, refreshTimeout)
		err := t.Refresh(bounded, get)
		cancel()
		close(done)
		last = time.Now()
		wait := interval
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			retry = min(firstRetry, interval)
		default:
			wait = retry
			retry = backoff.Next(retry, firstRetry, interval)
			if onError != nil {
				onError(err)
			}
		}
		timer.Reset(jitter(wait))
	}
}

// jitter spreads instances that started together: d ± 10 %.
func jitter(d time.Duration) time.Duration {
	return d - d/10 + rand.N(d/5+1)
}
