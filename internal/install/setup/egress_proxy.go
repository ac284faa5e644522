package setup

import (
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpproxy"
	utilnet "k8s.io/apimachinery/pkg/util/net"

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
	proxier := utilnet.NewProxierWithNoProxyCIDR(func(r *http.Request) (*url.URL, error) { return choose(r.URL) })
	proxy, _ := proxier(&http.Request{URL: target}) // it fails only for http, under CGI
	if proxy != nil && proxy.Scheme == "socks5h" {
		proxy.Scheme = "socks5" // net/http treats both alike, but a kubeconfig allows only socks5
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
		server, err := serverOf(c)
		if err != nil {
			continue // kuberelay check reports that
		}
		if proxy, err := url.Parse(server.ProxyURL); err == nil && proxy.Host != "" {
			all = append(all, EgressProxy{c.Name, c.Kubeconfig.Path, withoutUser(proxy)})
		}
	}
	return all
}
