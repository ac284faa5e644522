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

func TestStatusCountsExecSessionsThatItDoesNotList(t *testing.T) {
	s := admin.Status{Shells: make([]admin.ShellStatus, 1000), ShellsTotal: 1500}
	for wide, want := range map[bool]string{false: "(1500 exec sessions; -o wide lists 980 more)", true: "(500 more)"} {
		if got := statusTable(s, time.Now(), wide); !strings.HasSuffix(got, want+"\n") {
			t.Errorf("the table ends with %q, want %q", got[len(got)-80:], want)
		}
	}
}
