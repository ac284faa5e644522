// Package replay keeps the body of a request so that it can be sent again.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package replay
