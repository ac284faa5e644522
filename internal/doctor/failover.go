package doctor

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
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
	return s.failover.Verdict().Line
}

// addresses returns what the examination of the servers has found.
func (s *clusterState) addresses(examined []*server) (all []endpoints.Address) {
	for _, target := range examined {
		all = append(all, endpoints.Address{
			ID: target.id, Discovered: target.discovered, Cause: target.cause, Avoided: !target.ready,
			Proxied: !discovery.Direct(s.endpoint, target.url),
		})
	}
	return all
}

// reportFailover warns of lost redundancy and of an egress proxy that prevents it, but not of a cluster that never had any.
func (d *doctor) reportFailover(f *findings, s *clusterState) {
	viaHosts := s.failover.Discovery == endpoints.Hosts
	remedy := s.failover.Cause().Remedy(cause.Reader{Operator: d.options.File != "", ViaHosts: viaHosts})
	switch v := s.failover.Verdict(); {
	case v.Line == "":
		f.fail("failover", remedy, "no %s of the cluster is healthy", hosts.UpstreamNoun(viaHosts))
	case v.Warning != "":
		f.warn("failover", v.Remedy, "%s", v.Warning)
	case v.Lost:
		f.warn("failover", remedy, "%s", v.Line)
	default:
		f.ok("failover", "%s", v.Line)
	}
}

// failoverOfProcess names each cluster that has failover in the running process, although doctor could not examine
// it, as when the credential for health checks is refused.
func (d *doctor) failoverOfProcess(found []Finding) []Finding {
	f := &findings{of: "process"}
	for _, c := range d.running.Clusters {
		examined := slices.ContainsFunc(found, func(f Finding) bool { return f.Check == "failover" && f.Of == ClusterHeading(c.Name) })
		if !examined && c.HasFailover != nil && *c.HasFailover {
			f.ok("failover", "cluster %s has %s", c.Name, c.Failover)
		}
	}
	return f.list
}

// withOneFailoverFinding keeps one of the two findings about a cluster whose failover the running process has lost.
// Only the process knows its breakers, and the servers that the cluster has just stopped listing.
func withOneFailoverFinding(found []Finding) []Finding {
	for _, lost := range slices.Clone(found) {
		if lost.Check != "failover" || lost.Subject == "" {
			continue
		}
		switch own := slices.IndexFunc(found, func(f Finding) bool { return f.Check == "failover" && f.Of == ClusterHeading(lost.Subject) }); {
		case own < 0:
		case found[own].Verdict == OK:
			found = slices.Delete(found, own, own+1)
		default:
			found = slices.DeleteFunc(found, func(f Finding) bool { return f == lost })
		}
	}
	return found
}

// isKuberelay reports whether the server is a kuberelay, which chooses among the API servers itself.
func (s *clusterState) isKuberelay(ctx context.Context) bool {
	return s.hostReport(ctx, *s.responsive[0]) != nil
}

// hostProblem returns the problem that a server reports if it is a kuberelay host. A host responds to that at once,
// even while the requests that it forwards hang.
func (s *clusterState) hostProblem(ctx context.Context, target *server) hosts.Problem {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	return cmp.Or(s.hostReport(ctx, *target), new(hosts.Report)).Problem
}

// hostReport returns nil unless a server responds as a kuberelay host.
func (s *clusterState) hostReport(ctx context.Context, target server) *hosts.Report {
	target.accept = hosts.Accept
	a, _ := s.requestAt(ctx, &target, nil, http.MethodGet, "/readyz", nil) // a failed request has no report
	return hosts.ParseReport(a.body)
}

// asPrivate turns the findings about private addresses into one for each, which needs no action.
func asPrivate(found []Finding) []Finding {
	found = slices.DeleteFunc(found, func(f Finding) bool { return f.Verdict == OK })
	for i := range found {
		found[i].Verdict = OK
		found[i].Do = ""
		found[i].Text = "is " + cause.Private.Text() + ": " + found[i].Text
	}
	return found
}
