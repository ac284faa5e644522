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
