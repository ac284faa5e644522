package setup

import (
	"cmp"
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpproxy"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
)

// environmentProxy returns the proxy that HTTPS_PROXY and NO_PROXY select for a server, by the rules
// of client-go; nil for a direct connection. A systemd service does not get a shell's variables.
func environmentProxy(server string) *url.URL {
	target, err := url.Parse(server)
	if err != nil {
		return nil
	}
	choose := httpproxy.FromEnvironment().ProxyFunc()
	proxy, _ := utilnet.NewProxierWithNoProxyCIDR(func(r *http.Request) (*url.URL, error) { return choose(r.URL) })(&http.Request{URL: target}) // it fails only for http, under CGI
	if proxy != nil && proxy.Scheme == "socks5h" {
		proxy.Scheme = "socks5" // the same to package http, and the only one that a kubeconfig may have
	}
	return proxy
}

// withoutUser returns a proxy's URL for a message. Its user name can be a secret, too.
func withoutUser(proxy *url.URL) string { return proxy.Scheme + "://" + proxy.Host }

// EgressProxy is the proxy-url in a cluster's kubeconfig. URL has no user or password.
type EgressProxy struct{ Cluster, Kubeconfig, URL string }

// EgressProxies returns the proxies of a configuration's clusters.
func EgressProxies(cfg *config.Configuration) (all []EgressProxy) {
	for i := range cfg.Clusters {
		c := &cfg.Clusters[i]
		k, err := clientcmd.LoadFromFile(c.Kubeconfig.Path)
		if err != nil {
			continue // kuberelay check reports that
		}
		context := k.Contexts[cmp.Or(c.Kubeconfig.Context, k.CurrentContext)]
		if context == nil || k.Clusters[context.Cluster] == nil {
			continue
		}
		if proxy, err := url.Parse(k.Clusters[context.Cluster].ProxyURL); err == nil && proxy.Host != "" {
			all = append(all, EgressProxy{c.Name, c.Kubeconfig.Path, withoutUser(proxy)})
		}
	}
	return all
}
