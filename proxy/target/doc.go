// Package target reads what a request asks of the Kubernetes API from its
// method, path and query, and brings paths into the form in which they are
// checked and sent.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package target
