package keptcontext

import (
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"
)

// record is a kept context, as its kubeconfig last had it. It holds only names. A record is immutable.
type record struct {
	Context string `json:"context"`
	Cluster string `json:"cluster"`
	User    string `json:"user"`

	// The kubeconfig's other clusters and users.
	OtherClusters []string `json:"otherClusters,omitempty"`
	OtherUsers    []string `json:"otherUsers,omitempty"`

	// Entries are the configuration's entries that have used the context, sorted: see [Entry.name].
	Entries []string `json:"entries"`
}

// recordOf describes a context that k has.
func recordOf(k *api.Config, name string, entries []string) *record {
	c := k.Contexts[name]
	return &record{
		Context: name, Cluster: c.Cluster, User: c.AuthInfo, Entries: entries,
		OtherClusters: namesExcept(k.Clusters, c.Cluster), OtherUsers: namesExcept(k.AuthInfos, c.AuthInfo),
	}
}

// hasOthers reports whether the kubeconfig has had another cluster or user. r may be nil.
func (r *record) hasOthers() bool { return r != nil && len(r.OtherClusters)+len(r.OtherUsers) > 0 }

func namesExcept[T any](all map[string]T, own string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return name == own })
}

// find returns the name that the kept context has in k, or that of its replacement; "" if there is neither.
func (r *record) find(k *api.Config) string {
	if k.Contexts[r.Context] != nil {
		return r.Context
	}
	kept := &api.Context{Cluster: r.Cluster, AuthInfo: r.User}
	for _, name := range append([]string{k.CurrentContext}, slices.Sorted(maps.Keys(k.Contexts))...) {
		if sameClusterAndUser(k.Contexts[name], kept) {
			return name
		}
	}
	if !isUnambiguous(k) {
		return ""
	}
	only := k.Contexts[k.CurrentContext]
	besideCluster := slices.Contains(r.OtherClusters, only.Cluster) || only.Cluster != r.Cluster && k.Clusters[r.Cluster] != nil
	besideUser := slices.Contains(r.OtherUsers, only.AuthInfo) || only.AuthInfo != r.User && k.AuthInfos[r.User] != nil
	if besideCluster || besideUser {
		return ""
	}
	return k.CurrentContext
}

// isUnambiguous reports whether k has a current context, and all of its contexts have the same cluster and user.
func isUnambiguous(k *api.Config) bool {
	current := k.Contexts[k.CurrentContext]
	for _, c := range k.Contexts {
		if !sameClusterAndUser(c, current) {
			return false
		}
	}
	return current != nil
}

func sameClusterAndUser(a, b *api.Context) bool {
	return a != nil && b != nil && a.Cluster == b.Cluster && a.AuthInfo == b.AuthInfo
}
