// Package grant implements access requests, which give a client temporary permissions once they are approved.
//
// A client requests a grant (request.go), and approvers approve or deny it (approve.go). Each of
// these steps is a decision in the [decision.Store], which saves it and shares it with the peers.
// [Service.Refresh] derives the current grants from the store, the configuration and the clock
// (expiry.go), and announces every change of [State] (notices.go).
//
// # Who counts as one approver
//
//   - Unix names that differ only in their domain, such as bob and bob@corp.example.
//   - Entries in approvers whose lists of names have a name in common.
//   - A Unix user, and a client that this user can call as.
//   - A client, and the user or person who is named in its certificate or ID token.
//
// kuberelay check warns if the people of a client could each approve under two names.
//
// # On several hosts
//
//   - A host honours a grant only if it has the same names for the client, cluster and policy, and
//     if the grant satisfies its own maxFor and approvals. Otherwise the grant is [Suspended] there.
//   - If one host denied a request and another approved it while they were separated, the request
//     is denied.
//   - If the client requested the same grant again while the hosts were separated, the newer
//     request replaces the older one.
//   - Each host ends grants by its own clock. A host whose clock is more than five minutes behind
//     refuses new grants, and still refuses those grants after its clock is corrected.
//   - The grants in a state file that was copied from another host are ignored.
package grant
