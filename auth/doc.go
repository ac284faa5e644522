// Package auth provides the credentials with which clusters are called, and keeps them fresh. They
// come from a kubeconfig's user, or from the configuration.
//
// A [Kubeconfig] is one user of one kubeconfig: its files are read again when they change, and
// its exec plugin is run when a credential is first needed and again before the credential
// expires. How to connect (URL, TLS, egress proxy) is an [Endpoint]; what a request carries
// (Authorization, impersonation) is a [Lease]. Both are immutable snapshots, read on the hot
// path with one atomic load.
//
// A [Credential] belongs to a daemon: a token file, a client certificate, an exec plugin, the user
// of a kubeconfig, or a service account's token. The same code keeps it fresh, under stricter
// rules. It has no Endpoint, and is used at any cluster that a grant names.
//
// Package source has the places that credentials come from. Package header puts a lease on a
// request. No error, log line or metric contains a credential.
package auth
