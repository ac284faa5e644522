package h2server

import (
	"sync"
	"time"
)

// The rate limit for resets, pings, settings and other frames that make no progress on a request. A client
// that exceeds it is throttled. Closing its connection would end the watches of a program that merely cancels
// many requests.
const (
	frameBurst    = 1000
	frameInterval = 2 * time.Millisecond
)

// frameLimiter is a token bucket that can be in debt.
type frameLimiter struct {
	mu   sync.Mutex
	full time.Time // when the bucket has all its tokens again; guarded by mu
}

// take takes tokens, and returns how long the bucket is in debt.
func (p *frameLimiter) take(tokens int) time.Duration {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	missing := max(p.full.Sub(now), 0) + time.Duration(tokens)*frameInterval
	p.full = now.Add(missing)
	return missing - frameBurst*frameInterval
}
