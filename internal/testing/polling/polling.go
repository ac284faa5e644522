// Package polling lets a test wait for a condition that no channel signals.
package polling

import (
	"errors"
	"testing"
	"time"
)

// Schedule says how often to check a condition, and when to fail the test.
type Schedule struct {
	Interval, Timeout time.Duration
}

// Retry calls try until it returns nil. After the timeout, it fails the test with the last error.
func (s Schedule) Retry(t testing.TB, try func() error) {
	t.Helper()
	s.UntilNil(t, "an attempt to succeed", try)
}

// UntilNil is like [Schedule.Retry], and names in the failure what the test waited for.
func (s Schedule) UntilNil(t testing.TB, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(s.Timeout)
	tick := time.NewTicker(s.Interval)
	defer tick.Stop()
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s: %v", s.Timeout, what, err)
		}
		<-tick.C
	}
}

// UntilTrue calls done until it returns true. After the timeout, it fails the test.
func (s Schedule) UntilTrue(t testing.TB, what string, done func() bool) {
	t.Helper()
	s.UntilNil(t, what, func() error {
		if !done() {
			return errors.New("the condition is still false")
		}
		return nil
	})
}
