package setupcmd

import (
	"cmp"
	"context"
	"net"
	"net/url"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
)

// userName returns the name of the kubeconfig's user. The name includes the server's address, because
// kubectl merges the files in KUBECONFIG by name, and could otherwise send one installation's
// credential to another. A user without a credential keeps the plain name, which scripts use to add a
// token.
func (w *kubeconfigOptions) userName(user *api.AuthInfo, server *url.URL) string {
	if user.Exec == nil && w.issued == nil && w.token == "" && w.certificate == "" {
		return w.prefix + kubeconfigUser
	}
	return w.prefix + cmp.Or(w.client, kubeconfigUser) + "@" + server.Host
}

// listenerFor returns the listener for a cluster's context, and its URL. l is the listener that the
// command line names, and base is its URL.
func (w *kubeconfigOptions) listenerFor(
	c *config.Configuration, l *config.Listener, base *url.URL, cluster string,
) (*config.Listener, url.URL) {
	own := c.ListenerFor(l, cluster)
	if own == l {
		return l, *base
	}
	if w.server == "" {
		if u, err := w.url(own); err == nil {
			return own, *u
		}
		return l, *base
	}
	// --server must have l's own port. Otherwise ports are translated, and the other listener's external
	// port is unknown.
	port := ""
	switch {
	case isLoopback(base.Host) && boundPort(l) == base.Port(): // no router lies in between
		port = boundPort(own)
	case portOf(l) == base.Port():
		port = portOf(own)
	}
	if port == "" || port == "0" {
		return l, *base
	}
	return own, url.URL{Scheme: base.Scheme, Host: net.JoinHostPort(base.Hostname(), port)}
}

// portOf returns the port at which clients reach a listener; "" if the configuration does not say.
func portOf(l *config.Listener) string {
	if u, err := hosts.ParseURL(l.AdvertiseURL); err == nil {
		return cmp.Or(u.Port(), "443")
	}
	return boundPort(l)
}

// boundPort returns the port of a listener's address; "" if it has none.
func boundPort(l *config.Listener) string {
	if socketunit.IsNamed(*l) {
		return ""
	}
	_, port, _ := net.SplitHostPort(l.Address)
	return port
}

// clusterAt returns the kubeconfig's cluster entry for a listener, and notes for the operator.
func (w *kubeconfigOptions) clusterAt(
	ctx context.Context, c *config.Configuration, l *config.Listener, server url.URL,
) (_ *api.Cluster, notes []string, err error) {
	var v verification
	if l.TLS != nil {
		if v, notes, err = w.verification(c, l, server.Hostname()); err != nil {
			return nil, nil, err
		}
	}
	cluster := api.NewCluster()
	cluster.Server = server.String()
	cluster.CertificateAuthorityData = v.authority
	cluster.TLSServerName = v.serverName
	// This setting has no meaning without TLS, but the official JavaScript client (Lens, Backstage)
	// refuses http:// servers without it.
	cluster.InsecureSkipTLSVerify = l.TLS == nil
	urls, more := knownHosts(ctx, c, l)
	hosts.ToKubeconfig(cluster, urls)
	return cluster, append(notes, more...), nil
}
