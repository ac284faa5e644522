package h2server

import (
	"sync"
	"time"
)

// Resets, pings, settings and other frames that cost work and bring no request forward are
// taken at this pace. A client that sends more is read more slowly: to close its
// connection would end the watches of a program that merely cancels much.
const (
	paceBurst = 1000
	paceEach  = 2 * time.Millisecond
)

// pace is a token bucket that can be in debt.
type pace struct {
	mu   sync.Mutex
	full time.Time // when it has all its tokens again; guarded by mu
}

// take takes tokens, and returns how long the bucket is in debt.
func (p *pace) take(tokens int) time.Duration {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	missing := max(p.full.Sub(now), 0) + time.Duration(tokens)*paceEach
	p.full = now.Add(missing)
	return missing - paceBurst*paceEach
}
