// Package pin decides whether a kubeconfig that was read again may replace the one in use. Its rule
// is that a command keeps the context and the cluster that it started with.
//
// [Context] keeps the context, whatever the file's current-context becomes. [Cluster] keeps the
// cluster, whatever the context leads to. A kubeconfig is used as a whole or not at all, so that one
// cluster's credential is never combined with another cluster's server.
package pin
