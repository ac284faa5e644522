package limit

import (
	"math"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// Kind is what sort of request is counted.
type Kind uint8

const (
	Short   Kind = iota // a request that is not long-running
	Watch               // a watch or a followed log
	Upgrade             // exec, attach, port-forward and the like
	kinds
)

// Limiter counts the requests that one client has in flight, and their rate. It is safe for
// concurrent use. [New] makes it.
type Limiter struct {
	inFlight [kinds]atomic.Int64
	limits   [kinds]atomic.Int64          // 0 means no limit
	rate     atomic.Pointer[rate.Limiter] // nil means no limit

	probes *rate.Limiter // see [Limiter.Probe]; nil in the zero value, which has no rate

	shared atomic.Pointer[share] // nil unless the limits are shared with other hosts
}

// New returns a limiter. c must have passed [Config.Validate].
func New(c Config) *Limiter {
	l := &Limiter{probes: rate.NewLimiter(freeProbes, freeProbeBurst)}
	l.Set(c)
	return l
}

// Set changes the limits. Requests in flight continue and remain counted, even if there are more
// than allowed now; and a changed rate does not begin with a new burst. Of two concurrent calls
// either may win.
func (l *Limiter) Set(c Config) {
	for kind, allowed := range [kinds]int{Short: c.MaxInFlight, Watch: c.MaxWatches, Upgrade: c.MaxUpgrades} {
		l.limits[kind].Store(int64(allowed))
	}
	perSecond := rate.Limit(c.RequestsPerSecond)
	switch current := l.rate.Load(); {
	case perSecond == 0:
		l.rate.Store(nil)
	case current == nil:
		l.rate.Store(rate.NewLimiter(perSecond, c.Burst))
	default:
		current.SetLimit(perSecond)
		current.SetBurst(c.Burst)
	}
}

// Ask counts one request towards the rate, or returns *Exceeded. It is called once for each
// request, also for one that is refused later.
func (l *Limiter) Ask() error {
	r := l.rate.Load()
	if r == nil {
		return nil
	}
	s := l.shared.Load()
	if !r.Allow() {
		perSecond := float64(r.Limit())
		return s.explain(&Exceeded{Limit: requestsPerSecond, Allowed: perSecond, RetryAfter: wait(r.Tokens(), perSecond)})
	}
	if s != nil {
		s.requests.Add(1)
	}
	return nil
}

// A client's probes do not count towards its rate limit, up to the rate of a hundred idle instances of
// kuberelay proxy. The burst allows for one more request per stream that a host ends, because the proxy
// then asks the host for the reason.
const freeProbes, freeProbeBurst = 50, 500

// Probe is [Limiter.Ask] for a health check of kuberelay proxy. Probes count towards the rate only
// if there are very many, so that a busy client can still check its hosts.
func (l *Limiter) Probe() error {
	if l.probes != nil && l.probes.Allow() {
		return nil
	}
	return l.Ask()
}

// Admit counts a request as in flight until [Limiter.Done] is called, or returns *Exceeded and
// counts nothing. It does not affect the rate.
func (l *Limiter) Admit(k Kind) error {
	allowed := l.limits[k].Load()
	var s *share
	room := allowed
	if k != Short {
		if s = l.shared.Load(); s != nil {
			room -= s.elsewhere[k].Load()
		}
	}
	for {
		count := l.inFlight[k].Load()
		if allowed > 0 && count >= room {
			if s != nil && k == Watch {
				s.refused.Store(true)
			}
			return s.explain(&Exceeded{Limit: concurrency[k].name, Allowed: float64(allowed), RetryAfter: concurrency[k].retryAfter})
		}
		if l.inFlight[k].CompareAndSwap(count, count+1) {
			return nil
		}
	}
}

// wait returns in how many seconds there will be a whole token, at least 1.
func wait(tokens, perSecond float64) int {
	return int(math.Ceil(min(max((1-tokens)/perSecond, 1), maxRetryAfter)))
}

// Done releases a request that Admit has counted.
func (l *Limiter) Done(k Kind) { l.inFlight[k].Add(-1) }

// Usage is the number of requests that a client has in flight.
type Usage struct{ InFlight, Watches, Upgrades int }

// Usage returns the current numbers.
func (l *Limiter) Usage() Usage {
	return Usage{
		InFlight: int(l.inFlight[Short].Load()),
		Watches:  int(l.inFlight[Watch].Load()),
		Upgrades: int(l.inFlight[Upgrade].Load()),
	}
}
