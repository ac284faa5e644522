// Package discovery finds a cluster's API servers beyond those that the kubeconfig and the configuration name.
//
// A [Finder] reads them from the cluster's EndpointSlices, and a [Resolver] from the DNS names of the known servers.
// A [Cache] keeps what was found for the next process. Package cluster makes upstreams of the addresses, and package
// verify decides whether they may get requests. cluster.go lists what this package needs from its caller.
package discovery
