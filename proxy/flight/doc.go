// Package flight tracks every request in flight, and ends the requests affected by an
// upstream's failure, a drain, a shutdown, a revocation or a reload.
package flight
