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
// A node confirms a peer's drain or revocation with a [Receipt], which goes to that peer alone.
// Each [Usage] of a client goes straight to all peers, and is neither kept nor passed on.
//
// A node passes on once what is new to it, since memberlist sends a broadcast only from
// the node that queued it. Anything that is lost nevertheless comes with the exchange of
// all facts, which memberlist does with a random peer every half minute and on each join.
// Package join joins peers again after a partition, because memberlist forgets nodes that
// were dead for long. Package transport has the sockets.
//
// Credentials, tokens and requests to clusters are never sent. Upstreams, configured clients
// and grants are identified by hashes ([UpstreamID], [ClientID], [GrantID]). Names do travel
// where no configuration lists them ([Intent]): those of revoked persons and evidence, of whoever
// requests a grant and of its approvers, with the reasons that they or operators gave. Anyone
// who has the key reads them, and is trusted; see memberlist's SECURITY.md. Facts are advice:
// nothing here decides about requests.
package gossip
