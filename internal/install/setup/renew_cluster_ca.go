package setup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// caBundle has the CAs that verify a cluster's API servers.
type caBundle []*x509.Certificate

func (b caBundle) has(c *x509.Certificate) bool { return slices.ContainsFunc(b, c.Equal) }

func (b caBundle) without(other caBundle) caBundle {
	return slices.DeleteFunc(slices.Clone(b), other.has)
}

func (b caBundle) with(other caBundle) caBundle { return slices.Concat(b, other.without(b)) }

func (b caBundle) equal(other caBundle) bool { return len(b.without(other))+len(other.without(b)) == 0 }

// precedes reports whether a CA is newer than all of these.
func (b caBundle) precedes(ca *x509.Certificate) bool {
	return !slices.ContainsFunc(b, func(other *x509.Certificate) bool { return !other.NotBefore.Before(ca.NotBefore) })
}

// trustedBy returns a copy of a server that trusts these CAs.
func (b caBundle) trustedBy(server *api.Cluster) *api.Cluster {
	next := server.DeepCopy()
	next.CertificateAuthority = ""
	next.CertificateAuthorityData = nil
	for _, c := range b {
		block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
		next.CertificateAuthorityData = append(next.CertificateAuthorityData, block...)
	}
	return next
}

// describeCA includes a fingerprint, because a CA's successor usually has the same name.
func describeCA(c *x509.Certificate) string {
	return fmt.Sprintf("the CA %.100q (SHA-256 %.8x)", c.Subject.CommonName, sha256.Sum256(c.Raw))
}

// publishedCAs returns the CAs that the cluster gives to its pods, or nil if they cannot be read. During a
// rotation, they include the new CA before kubeconfigs do, and the old one for longer. It reads the
// ConfigMap in kube-system, because anyone who may edit another namespace could add a CA to the copy
// there.
func (c *cluster) publishedCAs(ctx context.Context) caBundle {
	var configMap struct{ Data map[string]string }
	code, body, err := c.call(ctx, http.MethodGet, "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt", nil)
	if err != nil || code != http.StatusOK || json.Unmarshal(body, &configMap) != nil {
		return nil
	}
	return pemcert.Parse([]byte(configMap.Data["ca.crt"]))
}

// withCurrentCAs returns a cluster's stored server, with the CAs that it needs from now on. given is
// the server in the operator's kubeconfig, which must be of the same cluster.
func (r *renewal) withCurrentCAs(
	ctx context.Context, c *config.Cluster, stored, given *api.Cluster, published caBundle,
) *api.Cluster {
	old := trustedCAs(stored)
	next := trustedCAs(given)
	// Without data, the kubeconfig uses the system's CAs, or a file of the operator's.
	if len(stored.CertificateAuthorityData) == 0 || isFromSystemd(c.Kubeconfig.Path) {
		r.reportMissingCAs(c, stored, given, published)
		return stored
	}
	unrelated := !sharesCA(stored, given) && !hasAddress(c, kubecred.BaseURL(given.Server))
	givenIsGateway := len(next) == 0
	if !givenIsGateway && unrelated {
		givenIsGateway = r.verifiesServers(ctx, stored)
	}
	if givenIsGateway {
		next = old
	}
	if slices.ContainsFunc(published, next.has) {
		next = next.with(published)
	}
	dropped := old.without(next)
	// An outdated kubeconfig lacks a CA that is newer than its own.
	if len(dropped) > 0 && (slices.ContainsFunc(dropped, next.precedes) || !r.verifiesServers(ctx, next.trustedBy(stored))) {
		next = old.with(next)
		for _, ca := range dropped {
			r.warn("%s keeps %s, which the given kubeconfig lacks, because an API server may need it",
				c.Kubeconfig.Path, describeCA(ca))
		}
	}
	return r.trust(c, stored, next)
}

// trust returns a cluster's stored server with its CAs replaced by next, and adds the differences to r.Changes.
func (r *renewal) trust(c *config.Cluster, stored *api.Cluster, next caBundle) *api.Cluster {
	old := trustedCAs(stored)
	if old.equal(next) {
		return stored
	}
	for _, ca := range next.without(old) {
		r.Changes = append(r.Changes, c.Kubeconfig.Path+" trusts "+describeCA(ca))
	}
	for _, ca := range old.without(next) {
		r.Changes = append(r.Changes, c.Kubeconfig.Path+" no longer trusts "+describeCA(ca))
	}
	return next.trustedBy(stored)
}

// verifiesServers returns false if a known API server presents a certificate from a CA that the kubeconfig
// entry server does not trust. It sends no credential.
func (r *renewal) verifiesServers(ctx context.Context, server *api.Cluster) bool {
	u := kubecred.BaseURL(server.Server)
	addresses := append(configuredServers(r.cfg, upstream.HostPort(u)), upstream.HostPort(u))
	slices.Sort(addresses)
	return !slices.ContainsFunc(slices.Compact(addresses), func(address string) bool {
		other := *server
		other.Server = "https://" + address
		other.TLSServerName = cmp.Or(server.TLSServerName, u.Hostname())
		_, _, err := getWith(ctx, &other, "")
		if _, wrongName := errors.AsType[x509.HostnameError](err); wrongName {
			other.TLSServerName = ""
			_, _, err = getWith(ctx, &other, "")
		}
		_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
		return unknown
	})
}

// reportMissingCAs names the CAs that a stored server lacks, if kuberelay cannot change that server. Only the
// cluster's next CA is a failure: a newer one that the cluster publishes, or that has the name of a stored one. Any
// other CA in the operator's kubeconfig may be a gateway's or a retired one.
func (r *renewal) reportMissingCAs(c *config.Cluster, stored, given *api.Cluster, published caBundle) {
	const lacks = "%s lacks %s, and its CAs are not kuberelay's to change: "
	old := trustedCAs(stored)
	if !slices.ContainsFunc(published, old.has) { // the stored server is a gateway
		published = nil
	}
	for _, ca := range trustedCAs(given).with(published).without(old) {
		sameName := slices.ContainsFunc(old, func(other *x509.Certificate) bool { return bytes.Equal(other.RawSubject, ca.RawSubject) })
		switch {
		case old.precedes(ca) && (sameName || published.has(ca)):
			r.fail(lacks+"add it yourself, before an API server uses it", c.Kubeconfig.Path, describeCA(ca))
		case trustedCAs(given).has(ca):
			r.warn(lacks+"if the cluster's CA is rotated, add it yourself", c.Kubeconfig.Path, describeCA(ca))
		}
	}
}

// storeServer replaces the server in a kubeconfig that kuberelay has written for a cluster.
func (r *renewal) storeServer(c *config.Cluster, k *api.Config, server *api.Cluster) error {
	k.Clusters[configdir.EntryName(c)] = server
	text, err := clientcmd.Write(*k)
	r.files = append(r.files, filechange.Replacement{Path: c.Kubeconfig.Path, Content: text})
	return err
}
