package setup

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
)

// serverOf returns the server in the kubeconfig of a configuration's cluster.
func serverOf(c *config.Cluster) (*api.Cluster, error) {
	k, err := c.Kubeconfig.Read()
	if errors.As(err, new(*keptcontext.AmbiguousError)) {
		return nil, fmt.Errorf("cluster %s: %w", c.Name, err)
	}
	if err == nil {
		chosen := k.Contexts[k.CurrentContext]
		if chosen != nil && k.Clusters[chosen.Cluster] != nil {
			return k.Clusters[chosen.Cluster], nil
		}
	}
	return nil, fmt.Errorf("cannot read the server of the cluster %s from %s: run kuberelay check as root",
		c.Name, c.Kubeconfig.Path)
}

// hasAddress reports whether a URL is among those configured for a cluster.
func hasAddress(c *config.Cluster, u *url.URL) bool {
	server, err := serverOf(c)
	return err == nil && slices.ContainsFunc(append([]string{server.Server}, c.Servers...), func(address string) bool {
		own := kubecred.BaseURL(address)
		return strings.EqualFold(own.Hostname(), u.Hostname()) && own.Path == u.Path &&
			cmp.Or(own.Port(), "443") == cmp.Or(u.Port(), "443")
	})
}

func sharesCA(a, b *api.Cluster) bool {
	theirs := trustedCAs(b)
	return slices.ContainsFunc(trustedCAs(a), func(c *x509.Certificate) bool {
		return slices.ContainsFunc(theirs, c.Equal)
	})
}

// matchServer returns c's stored server if theirs, from another kubeconfig, belongs to the same cluster,
// and an error otherwise. It sends no request. A cluster can have many addresses, so an unknown address
// matches if the CA and the URL path do.
func matchServer(cfg *config.Configuration, c *config.Cluster, theirs *api.Cluster) (*api.Cluster, error) {
	ours, err := serverOf(c)
	if err != nil {
		return nil, err
	}
	address := kubecred.BaseURL(theirs.Server)
	shared := sharesCA(ours, theirs)
	ofAnother := slices.ContainsFunc(cfg.Clusters, func(other config.Cluster) bool { return hasAddress(&other, address) })
	differs := "server URL"
	switch {
	case !shared && len(trustedCAs(ours)) > 0 && len(trustedCAs(theirs)) > 0:
		differs = "CA"
	case hasAddress(c, address), shared && !ofAnother && address.Path == kubecred.BaseURL(ours.Server).Path:
		return ours, nil
	}
	return nil, fmt.Errorf("the context is for another cluster than %s, because its %s differs: "+
		"use a kubeconfig for %s, or choose another context with --context", c.Name, differs, kubecred.BaseURL(ours.Server))
}
