package doctor

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
)

// compareNetworkPaths changes the advice about each cluster and issuer that doctor reaches, and the
// running process does not. The cause is then in the process's environment.
func (d *doctor) compareNetworkPaths(found []Finding, states map[string]*clusterState) {
	advise := func(check, subject, do string) {
		for i, f := range found {
			if f.Check == check && f.Subject == subject {
				found[i].Do = do
			}
		}
	}
	for _, c := range d.running.Clusters {
		reached := slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.State != health.Down.String() })
		if s := states[c.Name]; s != nil && len(s.responsive) > 0 && !reached {
			advise("served", c.Name,
				d.pathAdvice(s.endpoint.Proxy, s.responsive[0].url, "check that it is the proxy-url in "+s.config.Kubeconfig.Path))
		}
	}
	for _, i := range d.running.Issuers {
		fetched := slices.ContainsFunc(found, func(f Finding) bool {
			return f.Of == issuerHeading(i.URL) && f.Check == "keys" && f.Verdict == OK
		})
		if u, err := url.Parse(i.URL); err == nil && fetched {
			advise("issuers", i.URL,
				d.pathAdvice(http.ProxyFromEnvironment, u, "set HTTPS_PROXY and NO_PROXY for the systemd service (docs/install.md#use-an-egress-proxy)"))
		}
	}
}

// pathAdvice says how doctor has reached a server. setProxy is the advice for giving the daemon the same proxy.
func (d *doctor) pathAdvice(proxy func(*http.Request) (*url.URL, error), server *url.URL, setProxy string) string {
	if via, _ := proxy(&http.Request{URL: server}); via != nil { // after an error, the server was not reached
		return "the running process cannot reach it, but doctor can, through the proxy " + via.Scheme + "://" + via.Host + ": " + setProxy
	}
	return "the running process cannot reach it, but doctor can, without a proxy: if that lasts, check HTTPS_PROXY, NO_PROXY and the network restrictions of " + cmp.Or(d.unit(), "that process")
}
