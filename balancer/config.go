package balancer

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Policy is how an upstream is chosen from those of the best class.
type Policy string

// The policies.
const (
	// PolicySticky keeps each client on one upstream, and evens out the
	// number of clients.
	PolicySticky Policy = "sticky"
	// PolicyLeastRequest chooses the less loaded of two random upstreams for
	// each request.
	PolicyLeastRequest Policy = "least-request"
	// PolicyRoundRobin uses each upstream in turn.
	PolicyRoundRobin Policy = "round-robin"
	// PolicyRandom chooses at random.
	PolicyRandom Policy = "random"
)

// Policies lists every policy, the default first.
func Policies() []Policy {
	return []Policy{PolicySticky, PolicyLeastRequest, PolicyRoundRobin, PolicyRandom}
}

// Config configures load balancing across a cluster's upstreams.
type Config struct {
	// Policy is the load balancing policy, which chooses among the healthiest upstreams. Default
	// sticky.
	Policy Policy `yaml:"policy"`
	// SlowStart is how long traffic takes to ramp up to an upstream that was DOWN. Its share grows
	// linearly from one tenth. 0 disables slow start. Default 30s.
	SlowStart time.Duration `yaml:"slowStart"`
	// Breaker configures each upstream's circuit breaker.
	Breaker BreakerConfig `yaml:"breaker" strict:"sibling"`
	// Retry configures retries.
	Retry RetryConfig `yaml:"retry" strict:"sibling"`
}

// BreakerConfig controls when an upstream's circuit breaker opens, and for how long.
type BreakerConfig struct {
	// ConsecutiveFailures is the number of failures in a row that opens the breaker. Default 5.
	ConsecutiveFailures uint32 `yaml:"consecutiveFailures"`
	// FailureRatio is the fraction of failed requests that opens the breaker, once there are at
	// least MinRequests within Window. Window is rounded up to whole seconds. Older failures do not
	// count, even toward ConsecutiveFailures. The defaults are 0.5, 20 and 10s.
	FailureRatio float64       `yaml:"failureRatio"`
	MinRequests  uint32        `yaml:"minRequests"`
	Window       time.Duration `yaml:"window"`
	// OpenFor is how long the breaker first stays open. The time then backs off exponentially up to
	// MaxOpenFor, with 20 % jitter. It doubles after each failed trial, and whenever the breaker
	// reopens within MaxOpenFor of closing. The defaults are 5s and 1m.
	OpenFor    time.Duration `yaml:"openFor"`
	MaxOpenFor time.Duration `yaml:"maxOpenFor"`
}

// RetryConfig limits retries. A request is not retried more than 10 s after it arrived, unless
// its upstream has died, or hangs while another upstream responds.
type RetryConfig struct {
	// MaxAttempts is the maximum number of attempts for a request, including the first. Default 3.
	MaxAttempts int `yaml:"maxAttempts"`
	// Budget is the share of the requests of the last 10 s that may be retries, plus 3 per
	// second. A read whose upstream has died is retried once even beyond that. Default 0.2.
	Budget float64 `yaml:"budget"`
	// MaxBodyBytes is the largest request body that is buffered for retries. All buffers together
	// can use 256 MiB. A body that does not fit is streamed and never retried. Default 4 MiB.
	MaxBodyBytes int64 `yaml:"maxBodyBytes"`
	// HoldWhenAllDown is how long a request waits for an upstream to recover after it has failed on
	// all of them. Default 2s.
	HoldWhenAllDown time.Duration `yaml:"holdWhenAllDown"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Policy:    PolicySticky,
		SlowStart: 30 * time.Second,
		Breaker: BreakerConfig{
			ConsecutiveFailures: 5, FailureRatio: 0.5, MinRequests: 20,
			Window: 10 * time.Second, OpenFor: 5 * time.Second, MaxOpenFor: time.Minute,
		},
		Retry: RetryConfig{MaxAttempts: 3, Budget: 0.2, MaxBodyBytes: 4 << 20, HoldWhenAllDown: 2 * time.Second},
	}
}

// Validate reports every field that is out of range.
func (c Config) Validate() error {
	var errs []error
	check := func(ok bool, field string, value any, want string) {
		if !ok {
			errs = append(errs, message.FieldErrorf(field, "%v: must be %s", value, want))
		}
	}
	known := slices.Contains(Policies(), c.Policy)
	check(known, "policy", fmt.Sprintf("%q", c.Policy), "sticky, least-request, round-robin or random")
	check(c.SlowStart >= 0, "slowStart", c.SlowStart, "0 or more")
	b := c.Breaker
	check(b.ConsecutiveFailures > 0, "breaker.consecutiveFailures", b.ConsecutiveFailures, "1 or more")
	check(b.FailureRatio > 0 && b.FailureRatio <= 1, "breaker.failureRatio", b.FailureRatio, "above 0 and at most 1")
	check(b.MinRequests > 0, "breaker.minRequests", b.MinRequests, "1 or more")
	check(b.Window >= time.Second && b.Window <= 10*time.Minute, "breaker.window", b.Window, "between 1s and 10m")
	check(b.OpenFor >= time.Millisecond, "breaker.openFor", b.OpenFor, "1ms or more")
	check(b.MaxOpenFor >= b.OpenFor, "breaker.maxOpenFor", b.MaxOpenFor, "openFor or more")
	r := c.Retry
	check(r.MaxAttempts > 0, "retry.maxAttempts", r.MaxAttempts, "1 or more")
	check(r.Budget >= 0 && r.Budget <= 1, "retry.budget", r.Budget, "between 0 and 1")
	check(r.MaxBodyBytes >= 0, "retry.maxBodyBytes", r.MaxBodyBytes, "0 or more")
	check(r.HoldWhenAllDown >= 0, "retry.holdWhenAllDown", r.HoldWhenAllDown, "0 or more")
	return errors.Join(errs...)
}
