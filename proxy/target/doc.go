// Package target parses what a request asks of the Kubernetes API from its method, path and query.
// It also normalises paths to the form in which they are checked and sent.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package target
