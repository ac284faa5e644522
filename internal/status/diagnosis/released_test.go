package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// The status comes from v0.12.0, so the reasons are spelled out.
func TestAReleasedReasonLeadsToItsRemedy(t *testing.T) {
	const (
		refused      = "API server refuses the probe's credential"
		unobtainable = " (probed without a credential: none could be obtained)"
		renew        = "renew the credential"
	)
	for name, c := range map[string]struct {
		viaHosts, notReady, otherReady bool
		state, reason, remedy          string
		isError                        bool
	}{
		"health checks omit the credential": {state: "MISCONFIGURED", reason: refused + "; health checks continue without it", remedy: renew},
		"all refuse a proxy's credential":   {state: "MISCONFIGURED", reason: refused, remedy: renew, isError: true},
		"another accepts the credential":    {otherReady: true, state: "MISCONFIGURED", reason: refused, remedy: "compare the API servers"},
		"the plugin fails":                  {otherReady: true, state: "DOWN", reason: "not used until the kubeconfig's server has shown which cluster this is" + unobtainable, remedy: "exec plugin"},
		"the plugin fails after a restart":  {otherReady: true, state: "DOWN", reason: "not verified: the probe has no credential that the server accepts" + unobtainable, remedy: "exec plugin"},
		"it is down, and the plugin fails":  {otherReady: true, state: "DOWN", reason: "connection refused" + unobtainable, remedy: "check each affected server"},
		"its certificate is invalid":        {notReady: true, state: "MISCONFIGURED", reason: "certificate expired", remedy: "certificates", isError: true},
		"etcd fails":                        {state: "DEGRADED", reason: "readyz check [etcd] failed", remedy: "check etcd", isError: true},
		"the KMS plugin fails":              {state: "DEGRADED", reason: "readyz check [kms-providers] failed", remedy: "KMS", isError: true},
		"another check fails":               {state: "DEGRADED", reason: "readyz check [informer-sync] failed", remedy: "see the log", isError: true},
		"the port expects TLS":              {state: "DEGRADED", reason: "/readyz returns HTTP 400", remedy: "https://", isError: true},
		"an unknown text":                   {otherReady: true, state: "DOWN", reason: "something new", remedy: "keeps probing"},

		"the only host is drained": {viaHosts: true, state: "DEGRADED", reason: "an operator has drained the host", remedy: "undrain"},
		"a cut-off host":           {viaHosts: true, otherReady: true, state: "DEGRADED", reason: "the host cannot reach the cluster", remedy: "check the cluster"},
		"a refusing host":          {viaHosts: true, otherReady: true, state: "MISCONFIGURED", reason: refused, remedy: "check each affected host"},
		"a revoked user": {
			viaHosts: true, state: "MISCONFIGURED", isError: true,
			reason: "an operator has revoked the client, or the credential that it presents", remedy: "lift the revocation",
		},
		"a host lacks its credential": {
			viaHosts: true, otherReady: true, state: "DEGRADED",
			reason: "the host cannot obtain the credential that it uses for this client", remedy: "repair the hosts' credential",
		},
		"a host's credential is refused": {
			viaHosts: true, state: "DEGRADED", isError: true,
			reason: "the cluster refuses the credential that the host has for this client", remedy: "repair the hosts' credential",
		},
		"the first host has no grant": {
			viaHosts: true, otherReady: true, state: "DOWN", remedy: "the same clients and grants",
			reason: "not used while the kubeconfig's server responds: that host has no grant for this client, and so names no cluster",
		},
	} {
		upstreams := []admin.UpstreamStatus{{ID: "a:443", URL: "http://a:443", State: c.state, Reason: c.reason}}
		if c.otherReady {
			upstreams = append(upstreams, admin.UpstreamStatus{ID: "b:443", State: "READY"})
		}
		cluster := admin.ClusterStatus{Name: "prod", Ready: !c.notReady, ViaHosts: c.viaHosts, Upstreams: upstreams}
		got := Problems(admin.Status{Clusters: []admin.ClusterStatus{cluster}}, time.Now())
		if len(got) == 0 || !strings.Contains(got[0].Remedy, c.remedy) || (got[0].Severity == Error) != c.isError {
			t.Errorf("%s: got %+v, want the remedy %q, an error: %t", name, got, c.remedy, c.isError)
		}
		if upstreams[0].Cause != "" {
			t.Errorf("%s: the status was modified", name)
		}
	}
}
