package apigroups

// Other stands for every group and every resource the cluster is not known to
// serve.
const Other = "other"

// Lookup returns the metric labels for a request on resource in apiGroup, both
// as Kubernetes' RequestInfo gives them: the core group is "", and the resource
// carries no subresource. An unknown group gives (Other, Other), an unknown
// resource of a known group (group, Other), and a request that is not for a
// resource ("", "") gives ("", "").
func (t *Table) Lookup(apiGroup, resource string) (groupLabel, resourceLabel string) {
	if resource == "" && apiGroup == "" {
		return "", ""
	}
	g, ok := t.view.Load().groups[apiGroup]
	if !ok {
		return Other, Other
	}
	if resource == "" {
		return g.name, ""
	}
	r, ok := g.resources[resource]
	if !ok {
		return g.name, Other
	}
	return g.name, r
}
