// Package admission decides whether a request may go to a cluster, and as whom. The result is
// either a [Request] to forward, or a response to the client.
//
// There are two kinds of [Listener], which share no rule.
//
//   - A single listener (single*.go) is kubectl proxy with more than one API server. It has
//     that program's checks: it cleans the path, strips the API prefix, and refuses what the
//     request filter rejects or a page of another site makes a browser send. Other requests go
//     to the listener's only cluster, with the cluster's own credential unless the client has
//     sent one.
//   - A shared listener (shared*.go) has many clients and clusters. An [Access] (access*.go)
//     says who may do what; the client's [Grant] for a cluster has the credential and the
//     policy. Each request leaves audit events, and is ended when a later Access no longer
//     allows it. The listener answers some paths itself (endpoint*.go), and corrects the
//     cluster's answers about a client's rights (review*.go).
package admission
