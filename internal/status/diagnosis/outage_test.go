package diagnosis

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestTheOutageOfACluster(t *testing.T) {
	upstream := func(state string, why cause.Cause) admin.UpstreamStatus {
		return admin.UpstreamStatus{ID: "a", State: state, Cause: string(why), Reason: string(why)}
	}
	with := func(all ...admin.UpstreamStatus) admin.ClusterStatus {
		return admin.ClusterStatus{Name: "prod", Ready: true, Upstreams: all}
	}
	failing := func(c admin.ClusterStatus) admin.ClusterStatus {
		c.Failing = true
		return c
	}
	ready, etcd := upstream("READY", cause.None), upstream("DEGRADED", cause.Etcd)
	anonymous, open := upstream("MISCONFIGURED", cause.ProbedAnonymously), admin.UpstreamStatus{State: "READY", Breaker: "open"}
	ofHosts := with(upstream("MISCONFIGURED", cause.Unauthorized))
	ofHosts.ViaHosts = true
	sharing := Clients{ShareKubeconfig: true}
	hostErr := errors.Join(errors.New("no keys"), errors.New("no disk"))

	for name, c := range map[string]struct {
		cluster    admin.ClusterStatus
		credential cause.Cause // of the kubeconfig
		clients    Clients
		want       string
	}{
		"all is well":              {with(ready), cause.None, sharing, ""},
		"no usable upstream":       {admin.ClusterStatus{Reason: "down"}, cause.None, Clients{Err: hostErr}, "down"},
		"the host cannot serve":    {with(ready), cause.None, Clients{Err: hostErr}, "no keys; no disk"},
		"the only credential":      {with(anonymous), cause.CredentialRefused, sharing, "the kubeconfig's credential: fails"},
		"the hosts refuse it":      {ofHosts, cause.CredentialRefused, sharing, "the kuberelay hosts refuse the kubeconfig's credential (a: unauthorized)"},
		"a client has its own":     {with(anonymous), cause.CredentialRefused, Clients{}, ""},
		"an idle proxy's plugin":   {with(ready), cause.KubeconfigUntried, sharing, ""},
		"an expired credential":    {with(anonymous), cause.KubeconfigExpired, sharing, "the kubeconfig's credential: fails"},
		"a clock that is ahead":    {with(ready), cause.KubeconfigExpired, sharing, ""},
		"etcd has no quorum":       {with(upstream("DOWN", cause.ClosedPort), etcd), cause.None, Clients{}, "no API server is healthy (a: etcd)"},
		"one server is left":       {with(etcd, ready), cause.None, Clients{}, ""},
		"some requests fail":       {failing(with(open, ready)), cause.None, Clients{}, ""},
		"all servers fail them":    {failing(with(open, open)), cause.None, Clients{}, "health checks pass, but the latest requests got errors or no response"},
		"no request has ended yet": {with(open, open), cause.None, Clients{}, ""},
	} {
		credentials := []admin.CredentialStatus{
			{Cluster: "staging", Cause: string(cause.CredentialRefused)},
			{Cluster: "prod", Cause: string(c.credential), Problem: "fails", Refused: c.credential == cause.CredentialRefused},
		}
		if got := Outage(c.cluster, credentials, c.clients); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
