package accesscontrol

import (
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// clustersPrefix begins the paths of clusters that are not at the root.
const clustersPrefix = "/clusters/"

// clusterOf splits an escaped path into the cluster's name and the path within that cluster. root
// is the name of the cluster for paths without a prefix.
func clusterOf(root, escaped string) (cluster, rest string) {
	name, rest, found := cutCluster(escaped)
	if !found {
		return root, escaped
	}
	return name, rest
}

// denyUnnamedCluster refuses a request for which neither the path nor the listener names a cluster,
// and reports whether it did.
func (in *incoming) denyUnnamedCluster() bool {
	if in.cluster == "" {
		in.deny(admin.DeniedBadPath, localreply.NoCluster())
	}
	return in.cluster == ""
}

// clusterPrefix returns /clusters/NAME if an escaped path begins with it, else "".
func clusterPrefix(escaped string) string {
	if name, _, found := cutCluster(escaped); found {
		return clustersPrefix + name
	}
	return ""
}

// trimCluster returns an escaped path without its /clusters/NAME prefix.
func trimCluster(escaped string) string {
	if _, rest, found := cutCluster(escaped); found {
		return rest
	}
	return escaped
}

// cutCluster takes /clusters/NAME off an escaped path. The name is not unescaped: no
// configured name needs an escape.
func cutCluster(escaped string) (name, rest string, found bool) {
	after, found := strings.CutPrefix(escaped, clustersPrefix)
	if !found {
		return "", "", false
	}
	name, rest, _ = strings.Cut(after, "/")
	return name, "/" + rest, true
}
