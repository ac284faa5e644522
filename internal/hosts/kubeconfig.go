package hosts

import (
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Extension names the entry of a kubeconfig cluster's extensions that has the hosts' URLs.
// kubectl ignores the entry, and keeps it when it writes the file.
const Extension = "kuberelay/hosts"

type extension struct {
	URLs []string `json:"urls"`
}

// FromKubeconfig returns the URLs in a cluster's [Extension], as [Clean] does; none if the cluster
// is nil or has no such entry.
func FromKubeconfig(cluster *api.Cluster) ([]string, error) {
	if cluster == nil || cluster.Extensions[Extension] == nil {
		return nil, nil
	}
	var e extension
	raw, ok := cluster.Extensions[Extension].(*runtime.Unknown)
	if !ok || json.Unmarshal(raw.Raw, &e) != nil {
		return nil, fmt.Errorf("extension %s of the kubeconfig's cluster: want urls, a list of https://HOST[:PORT]", Extension)
	}
	for i, text := range e.URLs {
		if _, err := ParseURL(text); err != nil {
			return nil, fmt.Errorf("extension %s of the kubeconfig's cluster: urls[%d] %w", Extension, i, err)
		}
	}
	return Clean(e.URLs), nil
}

// ToKubeconfig sets a cluster's [Extension] to the valid URLs. Without any, it removes the entry.
func ToKubeconfig(cluster *api.Cluster, urls []string) {
	if urls = Clean(urls); len(urls) == 0 {
		delete(cluster.Extensions, Extension)
		return
	}
	raw, _ := json.Marshal(extension{urls}) // strings always marshal
	if cluster.Extensions == nil {
		cluster.Extensions = make(map[string]runtime.Object)
	}
	cluster.Extensions[Extension] = &runtime.Unknown{Raw: raw, ContentType: runtime.ContentTypeJSON}
}
