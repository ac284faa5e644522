// Package auth loads and refreshes the credentials with which kuberelay authenticates to clusters.
//
// Call [OpenKubeconfig] to use a kubeconfig's user. [Kubeconfig.Endpoint] returns the connection
// settings: URL, TLS and egress proxy. Before each request, call the Lease method to get the current
// credential as a [Lease], and after a 401 call Refused to refresh it. Run reloads files when they
// change, and Close stops a running exec plugin.
//
// An exec plugin runs when its credential is first needed, and again before that expires. Endpoint
// and Lease values are immutable snapshots, which a request reads with one atomic load.
//
// [OpenCredential] does the same, with stricter checks, for a credential in the configuration of
// kuberelay serve: a token file, client certificate, exec plugin, kubeconfig user or service account
// token. A [Credential] has no Endpoint, because grants may use it with any cluster.
//
// Package source implements the credential sources, and package header applies a credential to a
// request. Credentials never appear in errors, logs or metrics.
package auth
