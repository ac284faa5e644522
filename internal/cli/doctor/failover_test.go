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
