// Package policy decides what a client may do. Its rules use RBAC's vocabulary, and are applied to
// the Kubernetes RequestInfo of the exact bytes that go upstream. A request that no rule allows is
// denied.
package policy
