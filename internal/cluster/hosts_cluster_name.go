package cluster

import (
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

var errUnnamedCluster = errors.New("not used until a host in the kubeconfig has shown this client which cluster it serves")

// checkClusterName rejects an advertised host whose cluster has another name than expected, unless the UIDs
// can be compared. Hosts may use different names for one cluster, but only the UID can confirm that.
func (f *hostDiscovery) checkClusterName(m *member, r *hosts.Report) error {
	uid, _ := m.identity.UID()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != m.upstream.Origin || hosts.NoGrant(r) {
		return nil
	}
	want := f.hostList.VerifiedCluster()
	if learned := m.advertised && !m.listed; !learned {
		want = f.hostList.Cluster(m.upstream.ID, r.Cluster, m.source == admin.SourceKubeconfig)
	}
	comparableUIDs := r.UID != "" && uid != ""
	switch {
	case !m.advertised, comparableUIDs:
		return nil
	case want == "":
		return errUnnamedCluster
	case r.Cluster != want:
		return verify.ForeignError{Err: fmt.Errorf(
			"serves the cluster %q, not %q: give listeners of one name the same cluster", r.Cluster, want)}
	}
	return nil
}

// explainNoGrant returns the error for a host that lacks a grant which another host may have. The kubeconfig's
// server is not MISCONFIGURED by that, because it remains the fallback.
func (f *hostDiscovery) explainNoGrant(m *member) error {
	f.mu.Lock()
	name := f.hostList.VerifiedCluster()
	f.mu.Unlock()
	err := noGrantError{name}
	if m.advertised {
		return verify.ForeignError{Err: err}
	}
	return err
}

// noGrantError is [verify.ErrNoGrant] with the cluster's name.
type noGrantError struct{ cluster string }

func (e noGrantError) Error() string {
	return fmt.Sprintf("does not let this client use the cluster %q: give all hosts the same clients", e.cluster)
}

func (noGrantError) Unwrap() error { return verify.ErrNoGrant }
