// Package flight tracks every request in flight, and ends the requests affected by an
// upstream's failure, a drain, a shutdown, a revocation or a reload.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package flight
