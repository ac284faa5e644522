package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// discovery looks for more API servers, and returns those that are not configured. If it finds
// none, the check "failover" says why.
func (d *doctor) discovery(ctx context.Context, f *findings, s *clusterState, known []*server) (more []*server) {
	s.lookup = endpoints.Lookup{Unlisted: s.cached.Unlisted, PrimaryListed: s.cached.PerNode}
	s.lookup.Result, s.lookup.Listed = d.listServers(ctx, f, s)
	switch s.lookup.Result {
	case endpoints.Listed:
	case endpoints.Forbidden, endpoints.Failed: // the daemon keeps the servers that it has cached
		s.lookup.Listed = s.cached.Listed
		s.lookup.ViaHosts = s.isKuberelay(ctx)
		return s.discovered(s.cached.Listed, s.cached.PerNode, known)
	default:
		return nil
	}
	addresses := s.lookup.Listed
	if !s.lookup.PrimaryListed {
		primary := endpoints.Server{
			URL: s.endpoint.URL, TLS: s.endpoint.TLS, Proxy: s.endpoint.Proxy, Lookup: d.resolver(s, s.endpoint.URL),
		}
		s.lookup.Result, s.lookup.PrimaryListed = primary.Compare(ctx, addresses, endpoints.Pending)
	}
	if s.lookup.Result == endpoints.BehindProxy {
		f.ok("discovery", "%s is taken for a proxy: requests go to it, and not to the %s behind it",
			s.endpoint.URL.Host, message.Count(len(addresses), "API server"))
		return nil
	}
	primaryListed := s.lookup.PrimaryListed
	named := fmt.Sprintf("the cluster has %s: %s", message.Count(len(addresses), "API server"), strings.Join(addresses, ", "))
	if d.stateless && len(known) == 1 && len(addresses) > 1 && primaryListed {
		f.warn("discovery", "set stateFile, beside which they are remembered, or add another one to servers",
			"%s; but kuberelay can discover them only through %s, and cannot start serving while that is down",
			named, known[0].id)
	} else {
		f.ok("discovery", "%s", named)
	}
	return s.discovered(addresses, primaryListed, known)
}

// listServers reads the addresses that the cluster lists.
func (d *doctor) listServers(ctx context.Context, f *findings, s *clusterState) (endpoints.Discovery, []string) {
	switch {
	case s.viaHosts:
		return endpoints.Hosts, nil
	case s.config.Discovery.Mode != config.DiscoverEndpoints:
		return endpoints.Disabled, nil
	case s.endpoint.TLS == nil || s.endpoint.TLS.InsecureSkipVerify:
		return endpoints.Insecure, nil
	}
	do := "see the API servers' logs, or name all servers and " + d.setting("pass --discover-servers=false", "set discovery.mode to none")
	a, err := s.request(ctx, nil, http.MethodGet, endpoints.Path, nil)
	addresses, invalid := endpoints.Parse(a.body)
	switch {
	case err != nil:
		f.warn("discovery", do, "cannot discover the cluster's API servers: %v", err)
	case a.refusal() != nil:
		f.ok("discovery", "%s is a kuberelay, which chooses among the API servers itself", s.endpoint.URL.Host)
		return endpoints.Hosts, nil
	case a.code == http.StatusForbidden:
		f.ok("discovery", "the kubeconfig's user may not list endpointslices (403): only named and cached servers are used")
		return endpoints.Forbidden, nil
	case a.code != http.StatusOK:
		f.warn("discovery", do, "cannot discover the cluster's API servers: HTTP status %d", a.code)
	case invalid != nil:
		f.warn("discovery", do, "cannot discover the cluster's API servers: %v", invalid)
	case len(addresses) == 0:
		f.ok("discovery", "default/kubernetes lists no API server: only those that are named are used")
	default:
		return endpoints.Listed, addresses
	}
	return endpoints.Failed, nil
}

// groups reads the cluster's API groups, which label the metrics.
func (d *doctor) groups(ctx context.Context, f *findings, s *clusterState) {
	a, err := s.request(ctx, nil, http.MethodGet, "/apis", nil)
	var list struct {
		Groups []struct {
			Name string `json:"name"`
		} `json:"groups"`
	}
	const effect = ": without the list, metrics name no groups and resources"
	switch {
	case err != nil:
		f.warn("api-groups", d.remedy(s, cause.OfError(err))+effect, "%v", err)
	case a.refusal() != nil:
		f.fail("api-groups", askOperator, "%s", a.refusal())
	case a.ownFailure() != nil:
		f.fail("api-groups", askOperator, "%s", a.ownFailure())
	case a.code == http.StatusUnauthorized:
		f.warn("api-groups", "give the kubeconfig a credential that the cluster accepts"+effect,
			"the cluster does not authenticate the request for them (%d)", a.code)
	case a.code == http.StatusForbidden:
		f.warn("api-groups", "bind the kubeconfig's user to the ClusterRole system:discovery"+effect,
			"the kubeconfig's user may not list them (%d)", a.code)
	case a.code >= http.StatusInternalServerError:
		f.warn("api-groups", d.remedy(s, cause.NotReady)+effect, "the request for them fails (%d)", a.code)
	case json.Unmarshal(a.body, &list) != nil || len(list.Groups) == 0:
		f.warn("api-groups", "is it an API server? If so, see its log", "the response to /apis is not a list of groups (%d)", a.code)
	default:
		f.ok("api-groups", "%s besides the core group", message.Count(len(list.Groups), "group"))
	}
}
