package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusSummarizesRevocationsAndWarnsOfTheirLimit(t *testing.T) {
	s := admin.Status{Expiring: []admin.ExpiringStatus{{Client: "ann", Name: "token:1234", ExpiresAt: time.Now()}}}
	for i := range 3277 {
		s.Clients = append(s.Clients, admin.ClientStatus{Name: fmt.Sprint("team/", i), Revoked: true})
	}
	s.Decisions = admin.DecisionsStatus{Active: len(s.Clients), Limit: 4096}
	process := newOperated(t, s, nil)
	r := process.execute(t, "status", "--strict")
	for _, want := range []string{"(3277 are revoked;", "3277 of at most 4096", "token:1234"} {
		if !strings.Contains(r.stdout, want) || strings.Count(r.stdout, "\n") > 40 || r.code == 0 {
			t.Errorf("want a short status with %q: %+v", want, r)
		}
	}
	if n := strings.Count(process.execute(t, "status", "-o", "wide").stdout, "until lifted"); n != 3277 {
		t.Errorf("-o wide lists %d revocations", n)
	}
}

func TestStatusListsWhatRevocationsCover(t *testing.T) {
	s := admin.Status{Clients: []admin.ClientStatus{{Name: "staff", Revoked: true}}}
	if got := newOperated(t, s, nil).execute(t, "status"); !strings.Contains(got.stdout, "until lifted") || strings.Contains(got.stdout, "COVERS") {
		t.Errorf("%+v, want a revocation, and no table of records", got)
	}
	s.Clients = append(s.Clients,
		admin.ClientStatus{Name: "ci", Revoked: true, Covers: "token:3fa9c1d2 commonName:build%20agent"},
		admin.ClientStatus{Name: "dev/ann", Revoked: true, Covers: "unixUser:ann"})
	const want = `
REVOKED   COVERS
ci        token:3fa9c1d2
ci        commonName:build%20agent
dev/ann   unixUser:ann
`
	if got := newOperated(t, s, nil).execute(t, "status"); !strings.HasSuffix(got.stdout, want) {
		t.Errorf("%+v, want it to end with%s", got, want)
	}
}
