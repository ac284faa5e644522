// Package pin decides whether a kubeconfig that was read again may replace the one in use. Its rule
// is that a command keeps the context and the cluster that it started with.
//
// [Context] keeps the context, whatever the file's current-context becomes. [Cluster] keeps the
// cluster, whatever the context leads to. A kubeconfig is used as a whole or not at all, so that one
// cluster's credential is never combined with another cluster's server.
//
// # Rules
//
// docs/proxy.md has the outline for users. In detail:
//
//   - A CA at the same URL is accepted if it shares a key with the previous one.
//   - Another URL, CA, TLS server name or proxy URL is accepted once that server has shown
//     the cluster's UID. If the user may not read the UID, the change is accepted only if the URL
//     and the token or client certificate are unchanged, and the server accepts them.
//   - A file is not used if it changes a value that --server, --certificate-authority or
//     --insecure-skip-tls-verify replaces.
//   - Nothing is sent over http or an unverified connection that replaces a verified one, nor with
//     the same token to another host with another CA.
//
// The cluster identity check is one GET to the new file's server, with only that file's CA and
// credential; an exec plugin runs once for it. A server that does not respond is asked again after
// 1, 2 and 4 s and then every 5 s, or as late as its Retry-After says, up to a minute. A server
// that refuses the request may still be starting, so it is asked five times. Meanwhile, requests
// go on as before: an exec plugin still renews the previous credential, and so does a token file,
// unless a rejected kubeconfig has named it too.
package pin
