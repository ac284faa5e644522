// Package upstream is one API server of a cluster and the connections to it.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package upstream
