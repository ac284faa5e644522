package limit

import "fmt"

// Exceeded says which limit a request would have exceeded. It is answered with 429 and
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

// concurrency has the names of the limits on concurrent requests. A short request ends soon;
// when a stream ends is unknown.
var concurrency = [kinds]struct {
	name, text string
	retryAfter int
}{
	Short:   {"maxInFlight", "requests in flight", 1},
	Watch:   {"maxWatches", "watches and followed logs", 5},
	Upgrade: {"maxUpgrades", "upgraded connections", 5},
}

func (e *Exceeded) Error() string {
	text := "requests a second"
	for _, c := range concurrency {
		if c.name == e.Limit {
			text = c.text
		}
	}
	return fmt.Sprintf("client over its limit of %g %s; try again in %d s, or ask for a higher %s in the client's limits or in defaultLimits", e.Allowed, text, e.RetryAfter, e.Limit)
}
