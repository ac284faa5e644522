// Package clusteruid reads the UID of the namespace kube-system, which conventionally identifies a cluster.
package clusteruid

import "encoding/json"

const (
	// Path is that of the namespace.
	Path = "/api/v1/namespaces/kube-system"
	// Target lets the API server respond from its watch cache, which works without etcd.
	Target = Path + "?resourceVersion=0"
)

// Parse returns the UID in a response, or "" if it has none, and whether the response is that namespace.
func Parse(body []byte) (uid string, isNamespace bool) {
	var object struct{ Metadata struct{ Name, UID string } }
	err := json.Unmarshal(body, &object)
	return object.Metadata.UID, err == nil && object.Metadata.Name == "kube-system"
}
