// Package gossip shares between the instances of kuberelay on several hosts what each of
// them knows. A [Mesh] is one node's part in it: hashicorp/memberlist finds out which
// nodes are alive, and a small replicated map holds what each of them publishes.
//
// The map has facts and decisions. Facts, which are a node's observations of upstreams
// and its particulars, have a single writer, and are ordered by that writer's (epoch,
// sequence). Decisions, which operators make on any node, are ordered by a hybrid
// logical clock and the node's name; a withdrawal ranks just after what it withdraws.
// Package replica merges them, and package wire encodes them.
//
// A node passes on once what is new to it, since memberlist sends a broadcast only from
// the node that queued it. Anything that is lost nevertheless comes with the exchange of
// all facts, which memberlist does with a random peer every half minute and on each join.
// Package join joins peers again after a partition, because memberlist forgets nodes that
// were dead for long. Package transport has the sockets.
//
// Credentials, tokens, paths, requests, and names of clients and clusters are never sent:
// upstreams and clients are identified by hashes ([UpstreamID], [ClientID]). Anyone who
// has the key is trusted; see memberlist's SECURITY.md. Facts are advice: nothing here
// decides about requests.
package gossip
