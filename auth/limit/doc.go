// Package limit bounds one client's requests: their rate, and how many requests, watches and
// upgrades there may be at the same time.
package limit
