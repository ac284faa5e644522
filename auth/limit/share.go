package limit

import (
	"fmt"
	"sync/atomic"
	"time"
)

// share is what a limiter has besides while its limits hold for several hosts together.
// Short requests in flight are not shared: they end before another host could know of them.
type share struct {
	elsewhere [kinds]atomic.Int64 // open on other hosts
	requests  atomic.Int64        // admitted since the last Report
	refused   atomic.Bool         // a watch, since the last Report
}

// explain says in the error whose limit it is. s may be nil.
func (s *share) explain(e *Exceeded) error {
	if s == nil {
		return e
	}
	return fmt.Errorf("%w (the limit is the service's: all its hosts count together)", e)
}

// Elsewhere is what a client uses on other hosts.
type Elsewhere struct {
	// Hosts is how many of them have admitted the requests.
	Hosts int
	// Requests were admitted there since the last call of [Limiter.Share].
	Requests int
	// Watches and Upgrades are open there.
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
	// The bucket goes into debt, which pays for the bursts that all hosts have allowed at once.
	// The debt is at most what hosts with these limits admit in a second, whatever they report.
	now, burst := time.Now(), r.Burst()
	maxDebt := float64(e.Hosts) * (float64(burst) + float64(r.Limit()))
	for n := int(min(float64(e.Requests), r.TokensAt(now)+maxDebt)); n > 0 && burst > 0; n -= burst {
		r.ReserveN(now, min(n, burst)) // more than a burst would be refused
	}
}

// Unshare has the limits hold for this host alone again.
func (l *Limiter) Unshare() { l.shared.Store(nil) }

// Report is what a client has used on this host.
type Report struct {
	Usage
	// Requests were counted towards the rate since the last report.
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
		MaxInFlight: int(l.most[Short].Load()), MaxWatches: int(l.most[Watch].Load()), MaxUpgrades: int(l.most[Upgrade].Load()),
	}}
	if r := l.rate.Load(); r != nil {
		report.Limits.RequestsPerSecond, report.Limits.Burst = float64(r.Limit()), r.Burst()
	}
	if s := l.shared.Load(); s != nil {
		report.Requests, report.Refused = int(s.requests.Swap(0)), s.refused.Swap(false)
	}
	return report
}
