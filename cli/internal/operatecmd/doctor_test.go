package operatecmd

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/doctor"
)

func TestFindingsTable(t *testing.T) {
	got := findingsTable([]doctor.Finding{
		{Of: "cluster prod", Check: "kubeconfig", Verdict: doctor.OK, Text: "leads to https://a"},
		{Of: "cluster prod", Check: "tls", Verdict: doctor.Warning, Text: "expires\nin\x1b[31m 3d", Do: "renew it"},
		{Of: "process", Check: "process", Verdict: doctor.Failed, Text: "does not answer", Do: "look at its log"},
	})
	want := `cluster prod
  ✓ kubeconfig  leads to https://a
  ! tls         expires in [31m 3d
                → renew it

process
  ✗ process     does not answer
                → look at its log

3 checks: 1 ok, 1 warning, 1 failed
`
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestDoctorGivesEachRemedyOnce(t *testing.T) {
	got := findingsTable([]doctor.Finding{
		{Of: "a", Check: "readyz", Verdict: doctor.Warning, Text: "refuses it", Do: "renew it"},
		{Of: "b", Check: "readyz", Verdict: doctor.Failed, Text: "refuses it", Do: "renew it"},
		{Of: "b", Check: "clock", Verdict: doctor.Warning, Text: "is ahead", Do: "set it"},
		{Of: "b", Check: "tls", Verdict: doctor.Warning, Text: "has expired", Do: "set it"},
		{Of: "process", Check: "token", Verdict: doctor.Warning, Text: "a is unusable", Do: "renew it"},
		{Of: "process", Check: "token", Verdict: doctor.Warning, Text: "b is unusable", Do: "renew it"},
	})
	const want = `a
  ! readyz  see [1] below

b
  ✗ readyz  see [1] below
  ! clock   is ahead
  ! tls     has expired
            → set it

process
  ! token   see [1] below

[1] 4 findings with one remedy
  ✗ a; b: refuses it
  ! process: a is unusable
  ! process: b is unusable
  → renew it

6 checks: 0 ok, 5 warnings, 1 failed
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
