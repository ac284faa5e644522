package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestAnUpstreamsCauseLeadsToItsRemedyAndSeverity(t *testing.T) {
	const (
		misconfigured = admin.StateMisconfigured
		degraded      = admin.StateDegraded
		down          = admin.StateDown
	)
	for name, c := range map[string]struct {
		viaHosts, notReady, otherReady bool
		state, remedy                  string
		why                            cause.Cause
		isError                        bool
	}{
		"health checks omit the credential": {state: misconfigured, why: cause.ProbedAnonymously, remedy: "renew the credential"},
		"all refuse a proxy's credential":   {state: misconfigured, why: cause.Unauthorized, remedy: "renew the credential", isError: true},
		"another accepts the credential":    {otherReady: true, state: misconfigured, why: cause.Unauthorized, remedy: "compare the API servers"},
		"the plugin fails":                  {otherReady: true, state: down, why: cause.NoCredential, remedy: "exec plugin"},
		"its port is closed":                {otherReady: true, state: down, why: cause.ClosedPort, remedy: "check each affected server"},
		"its certificate is invalid":        {notReady: true, state: misconfigured, why: cause.CertificateCA, remedy: "certificates", isError: true},
		"etcd fails":                        {state: degraded, why: cause.Etcd, remedy: "check etcd", isError: true},
		"the KMS plugin fails":              {state: degraded, why: cause.KMS, remedy: "KMS", isError: true},
		"another check fails":               {state: degraded, why: cause.NotReady, remedy: "see the log", isError: true},
		"the port expects TLS":              {state: degraded, why: cause.ExpectsTLS, remedy: "https://", isError: true},
		"it has no cause":                   {otherReady: true, state: down, remedy: "keeps probing"},

		"the only host is drained": {viaHosts: true, state: degraded, why: cause.HostDrained, remedy: "undrain"},
		"a cut-off host":           {viaHosts: true, otherReady: true, state: degraded, why: cause.HostCutOff, remedy: "check the cluster"},
		"a refusing host":          {viaHosts: true, otherReady: true, state: misconfigured, why: cause.Unauthorized, remedy: "check each affected host"},
		"a revoked user":           {viaHosts: true, state: misconfigured, why: cause.Revoked, remedy: "lift the revocation", isError: true},
		"a host lacks its credential": {
			viaHosts: true, otherReady: true, state: degraded, why: cause.HostNoCredential, remedy: "repair the hosts' credential",
		},
		"a host's credential is refused": {
			viaHosts: true, state: degraded, why: cause.HostRefusedCredential, remedy: "repair the hosts' credential", isError: true,
		},
		"the first host has no grant": {
			viaHosts: true, otherReady: true, state: down, why: cause.PrimaryNoGrant, remedy: "the same clients and grants",
		},
	} {
		upstreams := []admin.UpstreamStatus{{ID: "a:443", State: c.state, Cause: string(c.why)}}
		if c.otherReady {
			upstreams = append(upstreams, admin.UpstreamStatus{ID: "b:443", State: admin.StateReady})
		}
		cluster := admin.ClusterStatus{Name: "prod", Ready: !c.notReady, ViaHosts: c.viaHosts, Upstreams: upstreams}
		cluster.Outage = Outage(cluster, nil, Clients{})
		got := Problems(admin.Status{Clusters: []admin.ClusterStatus{cluster}}, time.Now())
		if len(got) == 0 || !strings.Contains(got[0].Remedy, c.remedy) || (got[0].Severity == Error) != c.isError {
			t.Errorf("%s: got %+v, want the remedy %q, an error: %t", name, got, c.remedy, c.isError)
		}
	}
}
