// Package writecheck applies a policy to the secondary authorization checks that kube-apiserver makes while
// it handles a write: create when a PUT or an apply finds no object, escalate and bind for roles, approve,
// sign and attest for signers, and others. The API server makes these checks for the user that it sees in
// kuberelay's request, and knows nothing of the policy.
//
// Most of these checks depend on the stored object, which a request does not show. So the write is first
// sent as a dry run, the result is checked against the policy, and the real write is then sent with the
// object's UID as a precondition.
//
// The package also checks the two conditions of kuberelay run that depend on a request's body: that
// a write is a dry run, and that a new namespace has an allowed name.
//
// # The rarer writes
//
// docs/policies.md lists all writes that need a second verb. These are the rarer ones:
//
//   - The status of a pod's certificate request needs sign on its signer.
//   - A ClusterTrustBundle with a signer needs attest on that signer.
//   - An admission policy with paramKind needs get on all resources of that group. Its binding with
//     paramRef needs get, or without a name list, on all resources where that points.
//   - allocation or reservedFor in the status of a ResourceClaim needs the request's verb on
//     resourceclaims/binding, in all namespaces. devices in that status needs arbitrary-node:update
//     or arbitrary-node:patch on resourceclaims/driver.
//   - A deletion with ignoreStoreReadErrorWithClusterBreakingPotential needs
//     unsafe-delete-ignore-read-errors.
//
// # Where a policy is stricter than RBAC
//
//   - For a binding without bind, the client's user must be able to read the role. To change a
//     ClusterRole without escalate, or a claim's status, it must be able to read that object.
//   - A write of a role or binding is checked even if it changes nothing, or only finalizers and
//     owners.
//   - The second verbs for certificates, admission policies and claims are also required where RBAC
//     would look closer, or where the cluster's version does not ask yet.
//   - Aggregated API servers get no dry run. Without create, an apply or a PUT there needs
//     metadata.uid.
package writecheck
