//go:build page

package page

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestThePageCallsOmittedClientsUnseenOnlyIfItKnows(t *testing.T) {
	for want, requestsOfLast := range map[string]uint64{
		"4 other configured clients not seen since startup.": 0,
		"3 other clients not listed.":                        1,
	} {
		t.Run(want, func(t *testing.T) {
			s := calm()
			s.Clients = []admin.ClientStatus{{Name: "ann", Requests: 9}, {Name: "bob", Requests: requestsOfLast}}
			s.ClientsTotal = 5
			p := chromium.open(t, startRelay(t, s).base, desk)
			p.await(shown)
			if got := p.text("#clients"); !strings.Contains(got, want) {
				t.Errorf("the clients are %q, want %q", got, want)
			}
		})
	}
}

func TestRevokedCredentialsAreListedApartWithTheirOwner(t *testing.T) {
	const name = "certificate:77719d5bef64b620eb88ca3694a15eef77ef7d0a@8f42ba8c"
	s := calm()
	s.Clients = []admin.ClientStatus{{Name: name, Revoked: true, Owner: "ann"}, {Name: "bob", Requests: 9}}
	s.ClientsTotal = 2
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	if got := p.text("#clients"); strings.Contains(got, name) || strings.Contains(got, "other") || !strings.Contains(got, "bob") {
		t.Errorf("the clients are %q", got)
	}
	if got := p.text("#revoked"); !strings.Contains(got, name) || !strings.Contains(got, "ann") {
		t.Errorf("the revoked credentials are %q", got)
	}
	p.screenshot("revoked")
}
