// Package apigroups knows which API groups and resources a cluster serves.
//
// This has two uses. Metric labels may contain a group or a resource only if it exists, because anything
// else comes from a client's URL and would make the number of series unbounded; everything unknown is
// [Other]. And response classification must know which groups are served by an aggregated API server,
// because their 5xx say nothing about the kube-apiserver in front of them.
//
// A [Table] starts with what every Kubernetes serves, and [Table.Refresh]
// replaces that with the cluster's own aggregated discovery documents
// (KEP-3352) and its APIService objects. The caller fetches them, with a [Get]
// function, so that this package does not depend on HTTP.
package apigroups
