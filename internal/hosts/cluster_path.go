package hosts

import "strings"

// clustersPrefix begins the paths at which a host serves its clusters by name.
const clustersPrefix = "/clusters/"

// NamesCluster reports whether the path of a server's URL is /clusters/NAME.
func NamesCluster(serverPath string) bool {
	name, found := strings.CutPrefix(serverPath, clustersPrefix)
	name = strings.TrimSuffix(name, "/")
	return found && name != "" && !strings.Contains(name, "/")
}

// NeedsServerPath reports whether the server URL's path must be prepended to a request's path. kubectl proxy
// would omit it, but a host would then serve the request from its default cluster. Only the paths are
// compared, because a server gets requests before it is known to be a host.
//
// A request that names a cluster itself is left unchanged. So is one below /services/: only kcp serves such
// paths, and its server URLs also end in /clusters/NAME.
func NeedsServerPath(serverPath, requestPath string) bool {
	return NamesCluster(serverPath) && !strings.HasPrefix(requestPath, clustersPrefix) &&
		!strings.HasPrefix(requestPath, "/services/")
}
