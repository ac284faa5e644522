// Package verify decides which addresses belong to a cluster, and so may get connections and writes.
// A valid certificate is not enough, because several clusters can share a CA. A cluster is identified
// by the UID of its kube-system namespace.
//
// The package is a state machine. It does no I/O, starts no goroutines, and takes the time as an
// argument. A [Tracker] holds the cluster's UID and a [Record] for each address. The caller probes an
// address, reports the responses through a [Check], and applies the resulting [Effects]. It asks
// [Record.MayDial] before it uses a new connection, and [Record.MayWrite] before it sends a write.
//
// An address is "primary" if it is the kubeconfig's server, or an address that the server's name
// currently resolves to. A "host" is an upstream that is another kuberelay and not an API server.
//
// # Transitions of an address
//
//	from        event                                          to
//	any         it returns the cluster's UID                   Verified
//	any         it returns another UID                         Foreign
//	any         the cluster's UID changes                      Unverified
//	Unverified  it forbids the request, and the UID is hidden  Verified
//	Verified    it forbids the request, or does not respond    Verified
//	Verified    it is a host, and its report has no UID        Unverified (Verified if hidden from all)
//	Verified    its response is not Kubernetes'                Unverified
//	Verified    Invalidate, or 30 s without a check            Unverified
//
// The UID is "hidden" if kuberelay's credential may not read it. The CA and the UIDs of its priority levels
// identify the cluster then: see priority_level.go. The same holds while that credential works at no address: see
// credential.go.
// An API server that is listed beside hosts sends no report, and is Verified even if it forbids the request.
//
// An address becomes Unverified when the cluster stops listing it. It is then "retained", and only the UID
// verifies it. If the UID has never been readable, the CA suffices while no other address is usable.
//
// # Where the cluster's UID comes from
//
// The first primary address that responds defines the UID. If all primary addresses fail before that,
// another address defines it by returning the UID that an earlier process saved. Without a saved UID, the
// first one that any address returns is used provisionally, until a primary address responds. A primary
// address also fails if it passes its probes, but has failed the UID request for 4 s; even the saved UID is
// provisional then. So is a UID that a host has only cached. Any other known UID changes only if the cluster has never had more than one address:
// such a cluster may be rebuilt without a restart of kuberelay.
//
// A starting server forbids everything. So if an address has hidden the UID and forbids its probes too, it can be
// replaced in the same ways during the first 30 s.
//
// A host without a grant for the client defines nothing. If it is primary, it counts as failed only once it is
// DOWN. Such hosts are Verified only until the cluster is identified: see no_grant.go.
//
// # Invariants
//
//   - Only a Verified address gets new connections, with one exemption: a primary address that is not
//     Foreign gets them while no other usable address is Verified, or if the cluster has never had
//     another address. kubectl would connect there too. If it is a test server, so may be others: see test_servers.go.
//     If no host has a grant for the client, all are exempt. Once one that is not primary is, no write is.
//   - Once two addresses have returned the cluster's UID, the exemption does not cover writes. A write
//     then needs a connection that was opened before its address stopped being Verified, or a 5xx in
//     response to a UID request that was sent after the connection was opened. The count restarts
//     if an exempt address forbids the request to a new credential.
//   - A response does not verify an address that was invalidated or removed after the request was sent.
//   - A Foreign address stays Foreign until it returns the cluster's UID, or that UID changes. Even then, and in
//     the next process, it is not exempt before it is Verified: see excluded.go.
//
// SECURITY.md lists the cases in which another cluster can still get a write. docs/adr/0026 has the
// reasons for the design.
package verify
