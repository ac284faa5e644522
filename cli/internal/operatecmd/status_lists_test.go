package operatecmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusSummarizesALongRecord(t *testing.T) {
	ci := admin.ClientStatus{Name: "ci", Revoked: true}
	for i := range 30 {
		ci.Covers += fmt.Sprintf("token:%08x ", i)
	}
	s := admin.Status{Clients: []admin.ClientStatus{ci}}
	got := statusTable(s, time.Now(), false)
	if strings.Count(got, "token:") != 20 || !strings.Contains(got, "(30 credentials are recorded; -o wide lists the other 10)") {
		t.Errorf("want 20 credentials and a count:\n%s", got)
	}
	if n := strings.Count(statusTable(s, time.Now(), true), "token:"); n != 30 {
		t.Errorf("-o wide lists %d credentials, want 30", n)
	}
}

func TestStatusSaysWhatIsHidden(t *testing.T) {
	got := statusTable(admin.Status{ShellsTotal: 2, Redacted: true}, time.Now(), false)
	for _, want := range []string{"Reasons and exec sessions are hidden: only operators", "(2 hidden)"} {
		if !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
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
