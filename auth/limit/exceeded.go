package limit

import "fmt"

// Exceeded says which limit a request would have exceeded. The response is 429 with
// Retry-After.
type Exceeded struct {
	// Limit is the limit's name in the configuration.
	Limit string
	// Allowed is its value: a number, or requests a second.
	Allowed float64
	// RetryAfter is in how many seconds to try again, 1 or more.
	RetryAfter int
}

const requestsPerSecond = "requestsPerSecond"

// maxRetryAfter is the longest time, in seconds, that a client is asked to wait.
const maxRetryAfter = 60

// concurrency has the name, wording and Retry-After of each limit on concurrent requests. Streams get a
// longer Retry-After: a short request ends soon, but a stream may not.
var concurrency = [kinds]struct {
	name, one, many string
	retryAfter      int
}{
	Short:   {"maxInFlight", "request in flight", "requests in flight", 1},
	Watch:   {"maxWatches", "watch or followed log", "watches and followed logs", 5},
	Upgrade: {"maxUpgrades", "upgraded connection", "upgraded connections", 5},
}

func (e *Exceeded) Error() string {
	one := "request a second"
	text := "requests a second"
	for _, c := range concurrency {
		if c.name == e.Limit {
			one = c.one
			text = c.many
		}
	}
	if e.Allowed == 1 {
		text = one
	}
	return fmt.Sprintf("client over its limit of %g %s; try again in %d s, or ask for a higher %s in the client's limits or in defaultLimits",
		e.Allowed, text, e.RetryAfter, e.Limit)
}
