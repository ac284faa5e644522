// Package replica is the map that all nodes of a mesh share: the latest facts of
// each node's latest run, and for each target the decision that wins.
//
// Merging is commutative, associative and idempotent, so the order, number and route of messages do
// not matter. A greater epoch replaces all facts of a node. Within one epoch, the version of a fact
// with the greatest (sequence, body) wins. Among the decisions about one target, the one with the
// greatest (counter, step, node, body) wins. Time plays no part in merging; it only decides what is
// forgotten.
//
// Messages that went into a replica or came out of it must not be changed.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package replica
