// Package header builds the headers of an upstream request from the client's headers and from the
// credential with which the cluster is called.
//
// It does not use client-go's round trippers. They add a client's Impersonate-Group to the configured
// groups, so that a client could choose its own permissions.
package header
