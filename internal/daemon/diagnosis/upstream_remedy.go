package diagnosis

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

const (
	renewKubeconfig   = "renew the credential in the cluster's kubeconfig, or repair its exec plugin"
	repairHosts       = "ask kuberelay's operator to repair the hosts' credential"
	compareWithOthers = "see that server's log, and compare its flags and files with those of the others"
)

// notReadyRemedy is the remedy for an upstream that is not READY, in a cluster that is served.
func notReadyRemedy(c admin.ClusterStatus, u admin.UpstreamStatus) string {
	otherIsReady := slices.ContainsFunc(c.Upstreams, func(other admin.UpstreamStatus) bool { return other.State == "READY" })
	switch {
	case u.Reason == hosts.Drained.Describe():
		return "none is needed here: after its maintenance, kuberelay's operator undrains it"
	case lacksCredential(u):
		return repairHosts
	case awaitsProbeCredential(u), refusesProbeCredential(u) && !otherIsReady:
		return renewKubeconfig
	case awaitsPrimary(u.Reason):
		return "check the kubeconfig's server"
	case c.ViaHosts:
		return "ask kuberelay's operator to check that host; kuberelay keeps probing it"
	case refusesProbeCredential(u):
		return compareWithOthers
	}
	return "check that server: kuberelay keeps probing it"
}

// The status has the reasons only as text, possibly from another release.
// TestAFailingCredentialIsDiagnosedFromTheStatus in package cluster pins both sides.

// refusesProbeCredential reports whether an upstream refuses the credential for health checks.
func refusesProbeCredential(u admin.UpstreamStatus) bool {
	return strings.Contains(u.Reason, "refuses the probe's credential")
}

// awaitsProbeCredential reports whether an upstream is not verified because no credential can be obtained.
func awaitsProbeCredential(u admin.UpstreamStatus) bool {
	unverified := awaitsPrimary(u.Reason) || strings.Contains(u.Reason, verify.ErrNoCredential.Error())
	return unverified && strings.Contains(u.Reason, "probed without a credential")
}
