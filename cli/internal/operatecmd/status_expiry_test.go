package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusShowsCertificatesAndDifferingSections(t *testing.T) {
	now := time.Now()
	got := statusTable(admin.Status{
		Certificates: []admin.CertificateStatus{
			{Kind: admin.CertificateListener, Name: "kubectl", ExpiresAt: now.Add(31 * 24 * time.Hour), DueAt: now.Add(24 * time.Hour)},
			{Kind: admin.CertificateRelay, ExpiresAt: now.Add(29 * 24 * time.Hour), DueAt: now.Add(-24 * time.Hour)},
			{Kind: admin.CertificateClusterCA, Name: "prod", ExpiresAt: now.Add(-time.Hour)},
		},
		Config: &admin.ConfigStatus{Hash: "1"},
		Peers:  []admin.PeerStatus{{Name: "b", State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: []string{"clients"}}},
	}, now, false)
	for _, want := range []string{"b has a different configuration in clients\n", `
CERTIFICATE   OF        EXPIRES   RENEW
listener      kubectl   in 31d    -
relay         -         in 29d    SOON
cluster-ca    prod      60m ago   NOW
`} {
		if !strings.Contains(got, want) {
			t.Errorf("the status lacks %q:\n%s", want, got)
		}
	}
}
