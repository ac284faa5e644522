// Package rbac says what a credential needs on a cluster, so that the clients whose
// grants name it can do what their policies allow: whom it must be able to impersonate,
// and for which requests. kuberelay rbac prints it as RBAC objects, and kuberelay doctor
// asks the cluster for it.
//
// Impersonation can be allowed in two ways. The verb impersonate lets the credential do
// everything that the impersonated user may do. Constrained impersonation, since Kubernetes
// 1.36, also limits for which requests: https://kep.k8s.io/5284. One of the two must allow
// all that a request impersonates.
package rbac
