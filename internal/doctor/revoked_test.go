package doctor

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

func TestOnlyRevocationsThatCanBeLiftedAreNamed(t *testing.T) {
	cfg := &config.Configuration{Clients: []config.Client{
		{Name: "ann", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "laptop"}}}},
	}}
	status := []admin.ClientStatus{
		{Name: "ann", Revoked: true, RevokedAs: "old"},
		{Name: "old", Revoked: true, Covers: "commonName:laptop"},
		{Name: "dev/ben", Revoked: true, RevokedAs: "crew/ben"},
		{Name: "crew/ben", Revoked: true},
	}
	if got, err := RevocationsOfClient(t.Context(), cfg, status, "ann"); err != nil || !slices.Equal(got, []string{"old"}) {
		t.Errorf("ann is revoked as %q, %v, want old", got, err)
	}
	clients, done, err := clientDirectory(cfg)
	defer done()
	if err != nil {
		t.Fatal(err)
	}
	ben := []identify.Identity{{Client: "dev", Person: "ben"}}
	if got := revocationsOfIdentities(clients, status, ben); !slices.Equal(got, []string{"crew/ben"}) {
		t.Errorf("ben is revoked as %q, want crew/ben", got)
	}
}
