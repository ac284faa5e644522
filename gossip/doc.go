// Package gossip lets the instances of kuberelay on several hosts share what they know. A [Mesh] is
// one node's part in this: hashicorp/memberlist finds out which nodes are alive, and a small
// replicated map holds what each node publishes.
//
// The map holds facts and decisions. A fact is a node's observation of an upstream, or something
// that the node says about itself. Only that node writes it, and its versions are ordered by the
// node's epoch and sequence number. A decision is made by an operator on any node. Decisions are
// ordered by a hybrid logical clock and then by the node's name, and a withdrawal ranks just after
// the decision that it withdraws. Package replica merges facts and decisions, and package wire
// encodes them.
//
// A node confirms a peer's drain or revocation with a [Receipt], which goes to that peer alone.
// Each [Usage] of a client goes straight to all peers, and is neither kept nor passed on.
//
// A node forwards each fact or decision that is new to it, because memberlist sends a broadcast
// only from the node that queued it. If a message is lost anyway, its content arrives with the
// exchange of all facts, which memberlist runs with a random peer every half minute and on each
// join. Package join joins peers again after a partition, because memberlist forgets nodes that
// have been dead for long. Package transport has the sockets.
//
// Credentials, tokens and requests to clusters are never sent. Upstreams, configured clients and grants are
// identified by hashes ([UpstreamID], [ClientID], [GrantID]). Names that no configuration lists are sent as text
// in a [Decision], together with the reasons given: the names of revoked persons and client credentials, and those
// of a grant's requester and approvers. Anyone who has the key can read them, and is trusted; see memberlist's
// SECURITY.md. Facts are only advice: nothing in this package decides about requests.
package gossip
