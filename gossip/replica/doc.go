// Package replica is the map that all nodes of a mesh share: the latest facts of
// each node's latest run, and for each target the decision that wins.
//
// Merging is a join in a semilattice: commutative, associative and idempotent, so
// the order, number and route of messages do not matter. A greater epoch replaces
// all facts of a node; within one epoch the greatest (sequence, body) of each fact
// wins; of decisions about one target the greatest (counter, node, body) wins. Time
// only decides what is forgotten, which is not part of merging.
//
// Messages that went into a replica or came out of it must not be changed.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package replica
