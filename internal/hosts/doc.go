// Package hosts is the protocol between the hosts of one installation and a kuberelay proxy that is their
// client: the list of hosts, its form in a kubeconfig, a host's response to a probe, and the header fields by
// which the two hops divide the retries. docs/adr/0022-hosts.md has the reasons.
//
// # Which hosts get requests
//
// A host reads the cluster's UID with the credential in its own kubeconfig, and reports it in its response to
// every probe. So if a reload gives a host another cluster, proxies notice that at their next probe. A host
// whose certificate verifies gets requests in these cases only:
//
//   - It reports the cluster's UID, and has a grant for the client. A host that has just started
//     and does not know the UID yet gets none.
//   - It may not read the UID, the kubeconfig's server may not either, and both have the same name
//     for the cluster.
//   - It sends no report, like an API server, and the kubeconfig or --servers names it. It must show
//     the UID if the client may read kube-system; otherwise its certificate is the only check.
//   - It has no grant for the client, and no host is known to be better. Package verify has the conditions.
//
// After a revocation is lifted, a proxy serves again once its next probe has passed.
//
// Every authenticated client may ask for the list of hosts, whatever its policy. Such requests and probes
// count towards the client's rate limit only beyond 50 a second.
package hosts
