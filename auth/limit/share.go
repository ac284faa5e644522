package limit

import (
	"fmt"
	"sync/atomic"
	"time"
)

// share is the additional state of a limiter whose limits apply to several hosts together. Short
// requests in flight are not shared, because they end before another host could learn of them.
type share struct {
	elsewhere [kinds]atomic.Int64 // open on other hosts
	requests  atomic.Int64        // admitted since the last Report
	refused   atomic.Bool         // a watch was refused since the last Report
}

// explain adds to the error that all hosts share the limit. If s is nil, it returns e unchanged.
func (s *share) explain(e *Exceeded) error {
	if s == nil {
		return e
	}
	return fmt.Errorf("%w (the limit applies to all hosts together)", e)
}

// Elsewhere is what a client uses on other hosts.
type Elsewhere struct {
	// Hosts is the number of other hosts that have admitted these requests.
	Hosts int
	// Requests counts the requests that other hosts have admitted since the last call of
	// [Limiter.Share].
	Requests int
	// Watches and Upgrades count the streams that are open on other hosts.
	Watches, Upgrades int
}

// Share counts a client's use of other hosts against its limits, until the next call or
// [Limiter.Unshare]. Only one goroutine may call Share, Unshare and Report.
func (l *Limiter) Share(e Elsewhere) {
	s := l.shared.Load()
	if s == nil {
		s = new(share)
		l.shared.Store(s)
	}
	s.elsewhere[Watch].Store(int64(e.Watches))
	s.elsewhere[Upgrade].Store(int64(e.Upgrades))
	r := l.rate.Load()
	if r == nil || e.Requests == 0 {
		return
	}
	// The bucket may go into debt, to make up for bursts that several hosts have allowed at the
	// same time. Whatever the hosts report, the debt is limited to what they could admit in one
	// second.
	now := time.Now()
	burst := r.Burst()
	maxDebt := float64(e.Hosts) * (float64(burst) + float64(r.Limit()))
	for n := int(min(float64(e.Requests), r.TokensAt(now)+maxDebt)); n > 0 && burst > 0; n -= burst {
		r.ReserveN(now, min(n, burst)) // more than a burst would be refused
	}
}

// Unshare makes the limits apply to this host alone again.
func (l *Limiter) Unshare() { l.shared.Store(nil) }

// Report is what a client has used on this host.
type Report struct {
	Usage
	// Requests counts the requests that were charged to the rate since the last report.
	Requests int
	// Refused is true if a watch was refused since the last report.
	Refused bool
	// Limits are those in force.
	Limits Config
}

// Report returns the client's use. Requests and refusals are counted only while the limits
// are shared.
func (l *Limiter) Report() Report {
	report := Report{Usage: l.Usage(), Limits: Config{
		MaxInFlight: int(l.limits[Short].Load()),
		MaxWatches:  int(l.limits[Watch].Load()),
		MaxUpgrades: int(l.limits[Upgrade].Load()),
	}}
	if r := l.rate.Load(); r != nil {
		report.Limits.RequestsPerSecond = float64(r.Limit())
		report.Limits.Burst = r.Burst()
	}
	if s := l.shared.Load(); s != nil {
		report.Requests = int(s.requests.Swap(0))
		report.Refused = s.refused.Swap(false)
	}
	return report
}
