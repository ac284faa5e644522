package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/relay/route"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// namedInSummary is how many clusters a summary names.
const namedInSummary = 3

// summary returns [admin.Status.Summary].
func summary(s admin.Status, problems []Problem) string {
	if text := outages(s.Clusters); text != "" {
		return text
	}
	mayFailRequests := func(p Problem) bool { return p.Severity == Error && !p.stillServes }
	if slices.ContainsFunc(problems, mayFailRequests) {
		return ""
	}
	return served(s.Clusters) + unserved(s.Credentials)
}

// outages names the clusters that have an outage, with the reasons. It returns "" if there are none.
func outages(clusters []admin.ClusterStatus) string {
	var all []string
	for _, c := range clusters {
		switch {
		case !c.Ready:
			all = append(all, "cluster "+c.Name+": "+c.Outage)
		case c.Outage != "":
			all = append(all, "requests for cluster "+c.Name+" are failing: "+c.Outage)
		}
	}
	sameReason := !slices.ContainsFunc(clusters, func(c admin.ClusterStatus) bool { return c.Outage != clusters[0].Outage })
	if len(all) > 1 && sameReason {
		return fmt.Sprintf("requests for all %d clusters are failing: %s", len(all), clusters[0].Outage)
	}
	if more := len(all) - namedInSummary; more > 0 {
		all = append(all[:namedInSummary], "and "+message.Count(more, "other cluster"))
	}
	return strings.Join(all, "; ")
}

// served describes clusters that are all served.
func served(clusters []admin.ClusterStatus) string {
	ready, total, noun := CountServers(clusters)
	text := fmt.Sprintf("%d of %s ready, ", ready, message.Count(total, noun))
	if n := countDrained(clusters); n > 0 {
		text += fmt.Sprintf("%d drained, ", n)
	}
	if len(clusters) == 1 {
		text += "the cluster is served"
	} else {
		text += fmt.Sprintf("all %d clusters are served", len(clusters))
	}
	with := 0
	without := 0
	var lost []string
	for _, c := range clusters {
		switch {
		case c.HasFailover == nil:
		case isLost(c):
			lost = append(lost, c.Name)
		case *c.HasFailover:
			with++
		default:
			without++
		}
	}
	switch {
	case len(lost) > 0 && len(clusters) == 1:
		return text + ", but has lost failover"
	case len(lost) == 1:
		return text + ", but " + lost[0] + " has lost failover"
	case len(lost) > 1:
		return fmt.Sprintf("%s, but %d have lost failover", text, len(lost))
	case without > 0 && without == len(clusters):
		return text + ", without failover"
	case without > 0:
		return fmt.Sprintf("%s, %d without failover", text, without)
	case with > 0 && with == len(clusters):
		return text + ", with failover"
	}
	return text
}

// unserved qualifies [served] if some clients lack their credential. That is only a warning, because it may be one user's.
func unserved(credentials []admin.CredentialStatus) string {
	var names []string
	for _, c := range credentials {
		if c.Unavailable && c.Cluster == "" {
			names = append(names, c.Name)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "; but the clients of credential " + names[0] + " get 503"
	}
	return fmt.Sprintf("; but the clients of %d credentials get 503", len(names))
}

// CountServers returns how many of the clusters' servers serve and are undrained, how many there are, and what they
// are called. It counts no load balancer beside its servers, no route through a peer, and no private address.
func CountServers(clusters []admin.ClusterStatus) (ready, total int, noun string) {
	viaHosts := 0
	for _, c := range clusters {
		if c.ViaHosts {
			viaHosts++
		}
		for _, u := range c.Upstreams {
			if u.Alias || u.Through != "" || causeOf(u) == cause.Private {
				continue
			}
			total++
			if !u.Draining && servesByAnyRoute(c, u) {
				ready++
			}
		}
	}
	if viaHosts > 0 && viaHosts < len(clusters) {
		return ready, total, "upstream"
	}
	return ready, total, hosts.UpstreamNoun(viaHosts > 0)
}

// countDrained counts the servers that are not ready only because they are drained. They serve if the others fail.
func countDrained(clusters []admin.ClusterStatus) (n int) {
	for _, c := range clusters {
		for _, u := range c.Upstreams {
			if !u.Alias && u.Through == "" && (u.Draining && servesByAnyRoute(c, u) || causeOf(u) == cause.HostDrained) {
				n++
			}
		}
	}
	return n
}

func servesByAnyRoute(c admin.ClusterStatus, server admin.UpstreamStatus) bool {
	return serves(server) || slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool {
		return serves(u) && u.Through != "" && u.ID == route.ID(server.ID, u.Through)
	})
}

// serves reports whether clients can use an upstream. They can although the health checks' credential is refused.
func serves(u admin.UpstreamStatus) bool {
	onlyWarns := u.State != admin.StateDown && causeOf(u).Severity() == cause.Warning && causeOf(u) != cause.HostDrained
	return (u.State == admin.StateReady || onlyWarns) && !breakerIsOpen(u)
}
