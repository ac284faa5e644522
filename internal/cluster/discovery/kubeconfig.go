package discovery

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// SetEndpoint handles a changed kubeconfig, and reports whether it may now point to another cluster. If so, the
// API servers that were discovered under the previous kubeconfig are dropped, and discovery starts again.
func (d *Finder) SetEndpoint(e *auth.Endpoint) (switched bool) {
	pinned := d.cluster.Config().Connection.Pinned
	members := d.cluster.Members()
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.endpoint
	d.endpoint = e
	if before.Origin == e.Origin {
		return false
	}
	defer d.reconfigured.Send()
	d.unsaved = true
	if !d.keepsServers(before, e, pinned, members) {
		d.found.Store(new(d.options.Cache.Load(e)))
		d.history = listHistory{}
		d.result.Store(new(endpoints.Pending))
		return true
	}
	if primary := upstream.HostPort(e.URL); primary != upstream.HostPort(before.URL) {
		list := d.Found()
		list.PrimaryListed = slices.Contains(list.Addresses, primary)
		d.found.Store(&list)
	}
	if d.Result() == endpoints.BehindProxy { // that was found with the previous server and CA
		d.result.Store(new(endpoints.Pending))
	}
	return false
}

// keepsServers reports whether the servers that were discovered under one kubeconfig apply to the next. They do
// if only the CA has changed, or if the new server is known to belong to the same cluster. With
// [Options.FollowsKubeconfig], they never do.
func (d *Finder) keepsServers(before, next *auth.Endpoint, pinned bool, members map[string]Member) bool {
	switch {
	case d.options.FollowsKubeconfig:
		return false
	case pinned: // package pin has verified the cluster
		return true
	case sameLocation(before.URL, next.URL): // as in a rotation of the CA, during which that server may be down
		return true
	}
	for id, m := range members {
		named := slices.ContainsFunc(m.URLs, func(u *url.URL) bool { return sameLocation(u, next.URL) })
		if !named || m.Origin != before.Origin || m.Foreign {
			continue
		}
		if m.Verified || slices.Contains(d.Found().Addresses, id) {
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

// VerifiesCerts reports whether the kubeconfig verifies server certificates. If it does not, discovered
// addresses are not used, because any machine at such an address would get the credential.
func VerifiesCerts(e *auth.Endpoint) bool { return e.TLS != nil && !e.TLS.InsecureSkipVerify }
