// Package doctor examines what kuberelay depends on, before it is started or
// when something is wrong: kubeconfigs, names, connections, certificates,
// clocks, credentials and what the cluster's RBAC lets them do, files,
// directories, and the running process.
//
// Each check ends in a [Finding]: a verdict, a plain sentence, and what to do.
// Nothing is changed, except that ports are bound for a moment, to see whether
// that is possible. No finding contains a credential.
package doctor
