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

// NeedsServerPath reports whether a request's path must follow that of the server's URL, although
// kubectl proxy would leave the latter out: a host would serve the request from its default cluster.
// It goes by the paths alone, because a server gets requests before it is known to be a host.
//
// A request that names a cluster itself is left alone. So is one below /services/, which no API
// server has, but kcp, whose servers' paths have the same form.
func NeedsServerPath(serverPath, requestPath string) bool {
	return NamesCluster(serverPath) && !strings.HasPrefix(requestPath, clustersPrefix) && !strings.HasPrefix(requestPath, "/services/")
}
