// Package limit bounds one client's requests: their rate, and how many requests, watches and
// upgrades there may be at the same time.
//
// # Refused requests
//
// After more than ten 429s in one second, the connection is closed too. Denied requests count towards the rate, and
// so cannot flood the audit log.
package limit
