// Package join finds a node's peers: it looks up the configured ones, and joins
// those that are missing, at first and after every partition.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package join
