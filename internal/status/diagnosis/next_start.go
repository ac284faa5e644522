package diagnosis

import (
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
)

// nextStart adds the API servers because of which a restart would fail.
func (r *report) nextStart(c admin.ClusterStatus) {
	for _, u := range c.Upstreams {
		if preventsStart(c, u) {
			r.add(Warning, "upstreams", "configure API servers of one cluster only; do not restart before that",
				"the next start would fail, because the configured server %s does not belong to cluster %s", u.ID, c.Name)
		}
	}
}

// preventsStart reports whether a configured server belongs to another cluster than a configured one that is in use.
// A reload accepts that, but a start does not, unless the kubeconfig's server is the only configured one.
func preventsStart(c admin.ClusterStatus, u admin.UpstreamStatus) bool {
	if !isConfigured(u) || causeOf(u) != cause.OtherCluster {
		return false
	}
	hasServers := slices.ContainsFunc(c.Upstreams, func(other admin.UpstreamStatus) bool { return other.Source == admin.SourceFlag })
	return hasServers && slices.ContainsFunc(c.Upstreams, func(other admin.UpstreamStatus) bool {
		return isConfigured(other) && other.State != admin.StateDown && other.State != admin.StateMisconfigured
	})
}

func isConfigured(u admin.UpstreamStatus) bool {
	return u.Source != admin.SourceDiscovered && !u.Unlisted && u.Through == ""
}

// credentialFiles adds the credentials whose files a restart would reject.
func (r *report) credentialFiles(s admin.Status) {
	const remedy = "restore or fix the file, then run kuberelay check; do not restart before that"
	for _, c := range s.Credentials {
		switch {
		case c.PreventsStart:
			r.add(Warning, "files", remedy, "the next start would fail without credential %s: %s", c.Name, c.FileError)
		case c.FileError != "" && c.Error == "": // otherwise the credential is reported already
			r.add(Warning, "files", remedy, "the next start would not serve the client of credential %s: %s", c.Name, c.FileError)
		}
	}
}
