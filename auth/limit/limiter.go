package limit

import (
	"math"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// Kind is what sort of request is counted.
type Kind uint8

const (
	Short   Kind = iota // a request with an answer that ends by itself
	Watch               // a watch or a followed log
	Upgrade             // exec, attach, port-forward and the like
	kinds
)

// Limiter counts the requests that one client has in flight, and their rate. It is safe for
// concurrent use. [New] makes it.
type Limiter struct {
	now  [kinds]atomic.Int64
	most [kinds]atomic.Int64          // 0: any number
	rate atomic.Pointer[rate.Limiter] // nil: any rate

	probes *rate.Limiter // see [Limiter.Probe]; nil in the zero value, which has no rate

	shared atomic.Pointer[share] // nil: other hosts do not count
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
	for kind, most := range [kinds]int{Short: c.MaxInFlight, Watch: c.MaxWatches, Upgrade: c.MaxUpgrades} {
		l.most[kind].Store(int64(most))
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

// A client's probes are free up to the rate of a hundred idle instances of kuberelay proxy. The
// burst leaves room for one more request about each stream that a host ends, with which a proxy
// asks for the reason.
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
	most := l.most[k].Load()
	var s *share
	room := most
	if k != Short {
		if s = l.shared.Load(); s != nil {
			room -= s.elsewhere[k].Load()
		}
	}
	for {
		now := l.now[k].Load()
		if most > 0 && now >= room {
			if s != nil && k == Watch {
				s.refused.Store(true)
			}
			return s.explain(&Exceeded{Limit: concurrency[k].name, Allowed: float64(most), RetryAfter: concurrency[k].retryAfter})
		}
		if l.now[k].CompareAndSwap(now, now+1) {
			return nil
		}
	}
}

// wait returns in how many seconds there will be a whole token, at least 1.
func wait(tokens, perSecond float64) int {
	return int(math.Ceil(min(max((1-tokens)/perSecond, 1), maxRetryAfter)))
}

// Done ends what Admit has counted.
func (l *Limiter) Done(k Kind) { l.now[k].Add(-1) }

// Usage is the number of requests that a client has in flight.
type Usage struct{ InFlight, Watches, Upgrades int }

// Usage returns the current numbers.
func (l *Limiter) Usage() Usage {
	return Usage{
		InFlight: int(l.now[Short].Load()),
		Watches:  int(l.now[Watch].Load()),
		Upgrades: int(l.now[Upgrade].Load()),
	}
}
