package identify

import (
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestSightingsAreBoundedInTimeAndNumber(t *testing.T) {
	var all sightings
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	subjectOf := func(address string, now time.Time) string {
		latest, _ := all.of(revocable.Entry{Issuer: "corp", Claim: "email", Name: address}, now)
		return latest.subject
	}
	for i := range maxSightings + 1 {
		all.note("corp", "email", sighting{address: "a" + strconv.Itoa(i), subject: strconv.Itoa(i), at: start})
	}
	all.note("corp", "email", sighting{address: "a1", subject: "newcomer", at: start})
	if len(all.bySubject) != maxSightings || subjectOf("A0", start.Add(sightingTTL)) != "0" || subjectOf("a1", start) != "" {
		t.Errorf("%d subjects are known; a0 is %q, and a1 %q", len(all.bySubject), subjectOf("a0", start), subjectOf("a1", start))
	}
	later := start.Add(sightingTTL + time.Second)
	if got := subjectOf("a0", later); got != "" {
		t.Errorf("after a week, a0 is still %q", got)
	}
	all.note("corp", "email", sighting{address: "a0", subject: "successor", at: later})
	if len(all.byAddress) != 1 || subjectOf("a0", later) != "successor" {
		t.Errorf("%d addresses are known, and a0 is %q", len(all.byAddress), subjectOf("a0", later))
	}
}
