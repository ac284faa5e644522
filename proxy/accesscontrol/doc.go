// Package accesscontrol decides whether a request may go to a cluster, and as whom. The result is
// either a [Request] to forward, or a response to the client.
//
// There are two kinds of [Listener], which have separate rules.
//
//   - A single listener (single*.go) is kubectl proxy with more than one API server. It has
//     that program's checks: it cleans the path, strips the API prefix, and refuses what the
//     request filter rejects, as well as cross-site requests from browsers. Other requests go
//     to the listener's only cluster, with the cluster's own credential unless the client has
//     sent one.
//   - A shared listener (shared*.go) has many clients and clusters. An [Access] (access*.go)
//     says who may do what; the client's [Grant] for a cluster has the credential and the
//     policy. Each request leaves audit events, and is ended when a later Access no longer
//     allows it. The listener serves some paths itself (endpoint*.go), and corrects the
//     cluster's responses about a client's permissions (review*.go).
package accesscontrol
