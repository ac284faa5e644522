//go:build race

package cli

// With the race detector, a busy machine cannot resume 2,000 watches within their 30 s.
const floodDivisor = 10
