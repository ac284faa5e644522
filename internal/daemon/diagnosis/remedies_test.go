package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/diagnosis"
)

// The status may come from another release, so the reasons are spelled out.
func TestTheRemedyForAnUpstreamFollowsItsCause(t *testing.T) {
	const (
		refused      = "API server refuses the probe's credential"
		unobtainable = " (probed without a credential: none could be obtained)"
		renew        = "renew the credential in the cluster's kubeconfig"
	)
	for name, c := range map[string]struct {
		viaHosts, notReady, otherReady bool
		state, reason, remedy          string
	}{
		"all refuse the credential":        {state: "MISCONFIGURED", reason: refused + "; health checks continue without it", remedy: renew},
		"all refuse a proxy's credential":  {notReady: true, state: "MISCONFIGURED", reason: refused, remedy: renew},
		"another accepts the credential":   {otherReady: true, state: "MISCONFIGURED", reason: refused, remedy: "compare its flags"},
		"the plugin fails":                 {otherReady: true, state: "DOWN", reason: "not used until the kubeconfig's server has shown which cluster this is" + unobtainable, remedy: renew},
		"the plugin fails after a restart": {otherReady: true, state: "DOWN", reason: "not verified: the probe has no credential that the server accepts" + unobtainable, remedy: renew},
		"it is down, and the plugin fails": {state: "DOWN", reason: "connection refused" + unobtainable, remedy: "check that server"},
		"its certificate has expired":      {notReady: true, state: "MISCONFIGURED", reason: "certificate expired", remedy: "certificates"},

		"a drained host":  {viaHosts: true, otherReady: true, state: "DEGRADED", reason: "an operator has drained the host", remedy: "undrain"},
		"a cut-off host":  {viaHosts: true, otherReady: true, state: "DEGRADED", reason: "the host cannot reach the cluster", remedy: "ask kuberelay's operator to check that host"},
		"a refusing host": {viaHosts: true, otherReady: true, state: "MISCONFIGURED", reason: refused, remedy: "ask kuberelay's operator to check that host"},
		"a host's credential": {
			viaHosts: true, otherReady: true, state: "DEGRADED",
			reason: "the host cannot obtain the credential that it uses for this client", remedy: "repair the hosts' credential",
		},
	} {
		cluster := admin.ClusterStatus{
			Name: "prod", Ready: !c.notReady, ViaHosts: c.viaHosts, Upstreams: []admin.UpstreamStatus{{ID: "a:443", State: c.state, Reason: c.reason}},
		}
		if c.otherReady {
			cluster.Upstreams = append(cluster.Upstreams, admin.UpstreamStatus{ID: "b:443", State: "READY"})
		}
		got := diagnosis.Problems(admin.Status{Clusters: []admin.ClusterStatus{cluster}}, time.Now())
		if len(got) != 1 || !strings.Contains(got[0].Remedy, c.remedy) {
			t.Errorf("%s: got %+v, want the remedy %q", name, got, c.remedy)
		}
	}
}

func TestTheOnlyHostOfAnInstallationNeedsNoRelay(t *testing.T) {
	s := admin.Status{Relay: new(admin.RelayStatus), Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerAlive}}}
	if got := diagnosis.Problems(s, time.Now()); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}
