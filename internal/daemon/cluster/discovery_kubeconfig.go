package cluster

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// setEndpoint handles a changed kubeconfig, and reports whether it may now point to another cluster. If so,
// the previous cluster's addresses are dropped.
func (d *discovery) setEndpoint(e *auth.Endpoint) (switched bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.endpoint
	d.endpoint = e
	if before.Origin == e.Origin {
		return false
	}
	defer d.reconfigured.Send()
	d.unsaved = true
	if !d.keepsServers(before, e) {
		d.found.Store(d.cluster.cache.load(e))
		d.history = listHistory{}
		d.result.Store(endpoints.Pending)
		return true
	}
	if primary := upstream.HostPort(e.URL); primary != upstream.HostPort(before.URL) {
		list := d.found.Load()
		list.primaryListed = slices.Contains(list.addresses, primary)
		d.found.Store(list)
	}
	if d.result.Load() == endpoints.BehindProxy { // that was found with the previous server and CA
		d.result.Store(endpoints.Pending)
	}
	return false
}

// keepsServers reports whether the servers that were discovered under one kubeconfig apply to the next.
func (d *discovery) keepsServers(before, next *auth.Endpoint) bool {
	c := d.cluster
	switch {
	case c.usage.followsKubeconfig:
		return false
	case c.config.Load().Connection.Pinned: // package pin has verified the cluster
		return true
	case sameLocation(before.URL, next.URL): // as in a rotation of the CA, during which that server may be down
		return true
	}
	for id, m := range c.members.all() {
		named := sameLocation(m.url, next.URL) || sameLocation(withHost(m.url, id), next.URL)
		if !named || m.identity.origin != before.Origin || m.foreign() {
			continue
		}
		if m.verified() || slices.Contains(d.found.Load().addresses, id) {
			return true
		}
	}
	return false
}

// sameLocation reports whether two server URLs have the same host, port and path. A gateway may select the
// cluster by the path.
func sameLocation(a, b *url.URL) bool {
	return strings.EqualFold(upstream.HostPort(a), upstream.HostPort(b)) &&
		strings.TrimRight(a.Path, "/") == strings.TrimRight(b.Path, "/")
}
