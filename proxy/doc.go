// Package proxy provides the HTTP handler that forwards a listener's requests to Kubernetes API
// servers.
//
// To embed kuberelay, use package daemon, which calls [NewHandler] for each listener and supplies
// the clusters, credentials and policies in [Options]. This package is not meant to be used alone.
//
// A [Handler] passes each request through these subpackages:
//
//   - accesscontrol authenticates and authorizes the client, and serves kuberelay's own endpoints.
//   - forward sends the request to an API server, retries it if that is safe, and copies the
//     response to the client.
//   - resume continues watches and log streams at another API server when theirs fails.
//
// The handler reports each request to an [accesscontrol.Observer] for metrics and the access log,
// and to [Tracing] for spans.
package proxy
