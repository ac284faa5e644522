// Package wire is the form in which peers exchange facts and decisions: the
// messages of facts.proto behind a version byte, and the bounds within which
// they are accepted.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package wire

//go:generate go -C ../../hack/protobuf run . gossip/wire/facts.proto
