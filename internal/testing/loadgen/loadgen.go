// Package loadgen sends requests at a steady rate, and counts their outcomes.
package loadgen

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// Pace calls begin with 0, 1, 2 and so on, perSecond times a second, until stop is closed.
func Pace(perSecond int, stop <-chan struct{}, begin func(i int)) {
	tick := time.NewTicker(time.Second / time.Duration(perSecond))
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-tick.C:
			begin(i)
		case <-stop:
			return
		}
	}
}

// Reads is a steady load of reads. Each read is sent once, when it is due, however long the
// others take.
type Reads struct {
	stop    chan struct{}
	running sync.WaitGroup

	mu     sync.Mutex
	result Result // guarded by mu
}

// Result is the outcome of the reads that have finished.
type Result struct {
	Succeeded int
	Failures  []error
	Slowest   time.Duration
}

func (r Result) String() string {
	return fmt.Sprintf("%d reads, %d failed, slowest %v", r.Succeeded+len(r.Failures), len(r.Failures), r.Slowest.Round(time.Millisecond))
}

// StartReads calls get perSecond times a second until Stop. A read succeeds if its response
// passes [Check]. The client that get uses needs a timeout.
func StartReads(perSecond int, get func(i int) (*http.Response, error)) *Reads {
	r := &Reads{stop: make(chan struct{})}
	read := func(i int) {
		began := time.Now()
		err := Check(get(i))
		took := time.Since(began)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.result.Slowest = max(r.result.Slowest, took)
		if err != nil {
			r.result.Failures = append(r.result.Failures, fmt.Errorf("after %v: %w", took, err))
		} else {
			r.result.Succeeded++
		}
	}
	r.running.Go(func() {
		Pace(perSecond, r.stop, func(i int) { r.running.Go(func() { read(i) }) })
	})
	return r
}

// Result returns the outcome so far.
func (r *Reads) Result() Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.result
}

// Stop ends the load, and waits for the reads that have been sent.
func (r *Reads) Stop() Result {
	close(r.stop)
	r.running.Wait()
	return r.Result()
}

// Check takes the results of http.Client.Do, and reads and closes the body. It returns an
// error unless the status is 200 and the body is complete.
func Check(resp *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("GET %s: %w", resp.Request.URL, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %.200s", resp.Request.URL, resp.Status, body)
	}
	return nil
}
