package doctor

import (
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestFailoverCountsNodesWithTheirOwnCertificates(t *testing.T) {
	own := fakeapi.New(t, fakeapi.Options{})
	other := fakeapi.New(t, fakeapi.Options{CA: own.CA})
	own.SetEndpoints(own.Addr, other.Addr)
	cluster := served(own, func(r *rest.Config) { r.ServerName = "localhost" })
	for kind, want := range map[fakeapi.Certificate]string{fakeapi.NodeNames: "failover between 2 API servers", fakeapi.OnlyServiceName: "--tls-server-name"} {
		other.SetCertificate(kind)
		if got := Failover(t.Context(), Options{}, cluster.Connection); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestPrivateAPIServersAreNoWarning(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.SetEndpoints("127.0.0.1:1", "127.0.0.1:2")
	found := examine(t, served(s, func(*rest.Config) {}))
	if got := short(found); strings.Contains(got, "warning tcp") || strings.Contains(got, "warning servers") {
		t.Error(got)
	}
	if f := first(t, found, "failover"); f.Verdict != OK || !strings.Contains(f.Text, "unreachable") {
		t.Errorf("%+v", f)
	}
}

func TestAKuberelayHostNeedsNoDiscovery(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /apis/discovery.k8s.io/*", fakeapi.Text(403, ""))
	s.Handle("GET /readyz", fakeapi.JSON(200, hosts.Report{Cluster: "prod"}))
	if got := Failover(t.Context(), Options{}, served(s, func(*rest.Config) {}).Connection); !strings.Contains(got, "That host still fails over") {
		t.Error(got)
	}
}

func TestHostsWithoutTheirClusterAreNotToBeRestored(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /readyz", fakeapi.JSON(503, hosts.Report{Cluster: "prod", Problem: hosts.CutOff}))
	if f := first(t, examine(t, served(s, func(*rest.Config) {})), "failover"); f.Verdict != Failed || !strings.Contains(f.Do, "check the cluster") {
		t.Errorf("%+v", f)
	}
}

func TestTheOnlyHostIsAHostAlsoWhileItIsDown(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	cluster := served(s, func(*rest.Config) {})
	cluster.Connection.Hosts = func() ([]string, error) { return []string{s.URL}, nil }
	s.Down()
	if f := first(t, examine(t, cluster), "tcp"); !strings.Contains(f.Do, "check each affected host") {
		t.Errorf("%+v", f)
	}
}

func TestALossThatOnlyTheProcessKnowsReplacesTheGoodFinding(t *testing.T) {
	ofProcess := Finding{Of: "process", Check: "failover", Verdict: Warning, Subject: "prod"}
	for verdict, wantOf := range map[Verdict]string{OK: "process", Warning: ClusterHeading("prod")} {
		own := Finding{Of: ClusterHeading("prod"), Check: "failover", Verdict: verdict}
		if got := withOneFailoverFinding([]Finding{own, ofProcess}); len(got) != 1 || got[0].Of != wantOf {
			t.Errorf("doctor's own finding is %s: %+v", verdict, got)
		}
	}
}
