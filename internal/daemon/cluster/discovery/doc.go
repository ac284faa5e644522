// Package discovery finds a cluster's API servers beyond those that the kubeconfig and the configuration name.
//
// A [Finder] reads them from the cluster's EndpointSlices, and a [Resolver] from the DNS names of the known servers.
// A [Cache] keeps what was found for the next process. Package cluster makes upstreams of the addresses, and package
// verify decides whether they may get requests. cluster.go lists what this package needs from its caller.
//
// # A changed kubeconfig
//
// If you change the server in a cluster's kubeconfig, kuberelay drops the discovered API servers and discovers them
// again, unless it knows that the new address belongs to the same cluster. Servers that it does not find again
// within 10 s count as removed: their watches end, and their other connections after gracePeriod. A new CA keeps
// the servers.
//
// # Unlisted servers
//
// Up to 16 are kept, and only those that have worked. One gets traffic again after it returns the cluster's UID or
// is listed again. A replacement may join later, or up to an hour earlier; in that case, a restart of kuberelay in
// between misses it. A replaced server that returns counts as a new address. A drain that drops a server applies if
// it returns, until it is undone.
package discovery
