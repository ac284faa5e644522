package doctor

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestCertificatesAreReportedThirtyDaysAhead(t *testing.T) {
	dir, end := t.TempDir(), time.Now().AddDate(1, 0, 0)
	ca := pki.NewAuthority("ca", pki.Until(end))
	caFile := write(t, filepath.Join(dir, "ca.crt"), string(ca.PEM))
	certFile := write(t, filepath.Join(dir, "relay.crt"), string(ca.Issue("relay", pki.Until(end)).PEM))
	cfg := &config.Configuration{
		Clusters: []config.Cluster{config.DefaultCluster("prod", config.Connection{Load: func() (*rest.Config, error) {
			return &rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: caFile}}, nil
		}})},
		Clients: []config.Client{{Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "https://login.example.org", CAFile: caFile}}}}},
	}
	relay := &cfg.Gossip.Relay
	relay.BindAddress, relay.CertFile, relay.CAFile = ":0", certFile, caFile
	for days, want := range map[int]Verdict{31: OK, 29: Warning, -1: Failed} {
		d := &doctor{now: func() time.Time { return end.AddDate(0, 0, -days) }}
		v := string(want)
		lines := v + " certificate of relay\n" + v + " authority of relay\n" + v + " authority of cluster prod\n" + v + " authority of issuers\n"
		if diff := cmp.Diff(lines, short(checked(t, d.expiries(cfg)))); diff != "" {
			t.Errorf("%d days ahead (-want +got):\n%s", days, diff)
		}
	}
}
