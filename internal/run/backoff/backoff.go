// Package backoff computes the delays of exponential backoff. It keeps no state and adds no jitter.
// Durations must not be negative. If the initial delay exceeds the limit, the limit applies.
package backoff

import "time"

// Exponential returns initial doubled n times, but at most limit. A negative n counts as zero.
// The result does not overflow, however large n is.
func Exponential(initial, limit time.Duration, n int) time.Duration {
	n = max(n, 0)
	if initial > limit>>n {
		return limit
	}
	return initial << n
}

// Next returns twice the previous delay, but at least initial and at most limit.
// Pass a previous delay of zero to get the first one.
func Next(previous, initial, limit time.Duration) time.Duration {
	return max(Exponential(previous, limit, 1), min(initial, limit))
}
