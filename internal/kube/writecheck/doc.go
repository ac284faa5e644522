// Package writecheck holds a policy to the second authorizations that kube-apiserver makes while
// it handles a write: create when a PUT or an apply finds no object, escalate and bind for roles,
// approve, sign and attest for signers, and others. The API server asks those about the user
// that kuberelay calls as, and knows nothing of the policy.
//
// Most of them depend on the stored object, which a request does not show. So the write is first
// sent as a dry run, the policy decides about the result, and the write then goes on with the
// object's UID as a precondition.
//
// The package also checks the two conditions of kuberelay run that depend on a request's body: that
// a write is a dry run, and that a new namespace has an allowed name.
package writecheck
