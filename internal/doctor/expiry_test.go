package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestCertificatesAreReportedThirtyDaysAhead(t *testing.T) {
	dir, end := t.TempDir(), time.Now().AddDate(1, 0, 0)
	ca := pki.NewAuthority("ca", pki.Until(end))
	caFile := write(t, filepath.Join(dir, "ca.crt"), string(ca.PEM))
	certFile := write(t, filepath.Join(dir, "relay.crt"), string(ca.Issue("relay", pki.Until(end)).PEM))
	cfg := &config.Configuration{
		Clusters: []config.Cluster{config.DefaultCluster("prod", config.Connection{Load: func() (*rest.Config, error) {
			return &rest.Config{CAFile: caFile}, nil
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

func TestAnExpiryIsReportedOnce(t *testing.T) {
	s, f := brokered(t, &reviews{})
	own := s.CA.Issue("relay", pki.Server("127.0.0.1"), pki.Until(time.Now().Add(time.Hour)))
	write(t, f.path("tls.crt"), string(own.PEM))
	write(t, f.path("tls.key"), string(own.KeyPEM))
	dir, err := os.MkdirTemp("", "d") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	process := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(admin.Status{Certificates: []admin.CertificateStatus{
			{Kind: admin.CertificateListener, Name: "tls", ExpiresAt: own.NotAfter, DueAt: expiry.At(own.NotAfter).Due},
			{Kind: admin.CertificateClusterCA, Name: "prod", ExpiresAt: s.CA.NotAfter, DueAt: expiry.Of(s.CA.Certificate).Due},
			{Kind: admin.CertificateListener, Name: "outdated", ExpiresAt: time.Now().Add(-time.Hour)}, // no file has it any more
		}})
	})}
	go process.Serve(l)
	defer process.Close()

	found := f.examine("DIR/admin.sock", l.Addr().String())
	for line, want := range map[string]int{"warning certificate of listener tls": 1, "ok authority of cluster prod": 1, "warning expiry of process": 1} {
		if got := strings.Count(short(found), line); got != want {
			t.Errorf("%q is reported %d times, want %d", line, got, want)
		}
	}
	if got := first(t, found, "expiry"); !strings.Contains(got.Text, "outdated") {
		t.Errorf("%+v, want the certificate that only the process has", got)
	}
}

func TestAServersCertificateIsAWarningOnceItIsDue(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	d := &doctor{now: func() time.Time { return now }}
	for left, want := range map[time.Duration]Verdict{25 * day: OK, 20 * day: Warning} {
		chain := []*x509.Certificate{{NotBefore: now.Add(left - 90*day), NotAfter: now.Add(left)}}
		f := new(findings)
		d.certificate(f, &clusterState{endpoint: new(auth.Endpoint)}, new(server), &tls.ConnectionState{PeerCertificates: chain})
		if got := first(t, f.list, "tls"); got.Verdict != want {
			t.Errorf("%v of 90 days are left: %+v", left, got)
		}
	}
}
