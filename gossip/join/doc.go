// Package join finds a node's peers: it looks up the configured ones, and joins
// those that are missing, at first and after every partition.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
//
// # Names
//
// Every address of a name in peers counts as a peer. Addresses outside allowedCIDRs are never contacted.
package join
