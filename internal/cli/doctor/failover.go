package doctor

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

// failoverTimeout bounds each step of [Failover]. It is short because a user is waiting, and the private
// addresses of a managed cluster always time out.
const failoverTimeout = 3 * time.Second

// Failover says whether a connection gets failover, in the line that a running proxy logs. The line
// is empty if the cluster cannot be reached. Of the options, File only selects how remedies are worded.
func Failover(ctx context.Context, o Options, connection config.Connection) string {
	o.Timeout = failoverTimeout
	d := &doctor{options: o, now: time.Now, serversOnly: true}
	_, s := d.cluster(ctx, config.Cluster{Connection: connection, Discovery: config.Discovery{Mode: config.DiscoverEndpoints}})
	if s == nil {
		return ""
	}
	s.kubeconfig.Close()
	line, _ := s.failover.Describe()
	return line
}

// failover reports whether the examined servers give failover. It warns of lost redundancy, but not of a
// cluster that never had any.
func (d *doctor) failover(ctx context.Context, f *findings, s *clusterState, examined []*server) {
	s.failover.Flags = d.options.File == ""
	if found := s.failover.Discovery; (found == endpoints.Forbidden || found == endpoints.Failed) && s.isKuberelay(ctx) {
		s.failover.Discovery = endpoints.Hosts
	}
	for _, target := range examined {
		address := endpoints.Address{
			ID: target.id, Discovered: target.discovered, Works: target.ready, WrongName: target.wrongName,
		}
		reachable := !target.discovered || target.perNode || slices.Contains(s.cached.Unlisted, target.id)
		address.Expected = reachable && !target.wrongName
		s.failover.Addresses = append(s.failover.Addresses, address)
	}
	s.failover.Listed = slices.Concat(s.failover.Listed, s.cached.Unlisted)
	line, _ := s.failover.Describe()
	if usable, total := s.failover.Redundancy(); usable < total {
		f.warn("failover", "restore the failed API servers. If one is gone for good, remove it where you have "+
			"named it. A discovered one is dropped after 24 hours, or under serve with kuberelay drain", "%s", line)
		return
	}
	f.ok("failover", "%s", line)
}

// isKuberelay reports whether the server is a kuberelay, which chooses among the API servers itself.
func (s *clusterState) isKuberelay(ctx context.Context) bool {
	target := *s.responsive[0]
	target.accept = hosts.Accept
	a, err := s.requestAt(ctx, &target, nil, http.MethodGet, "/readyz", nil)
	return err == nil && hosts.ParseReport(a.body) != nil
}

// arePrivate reports whether the discovered servers can be reached only through the kubeconfig's
// server, as is normal on a managed cluster.
func arePrivate(discovered []*server) bool {
	return !slices.ContainsFunc(discovered, func(s *server) bool { return s.perNode || s.responds })
}
