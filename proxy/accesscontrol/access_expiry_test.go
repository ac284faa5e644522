package accesscontrol

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestWhenAUsedCredentialIsDue(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Now()
	for start, notice := range map[time.Time]time.Duration{
		end.Add(-365 * day): 30 * day, end.Add(-100 * day): 10 * day, {}: 7 * day,
	} {
		var c usedCredentials
		due, next := end.Add(-notice), end.Add(365*day)
		use := func(end time.Time, after time.Duration) bool {
			return c.use(credentialKey{}, start, end, new(identify.Identity), due.Add(after), true)
		}
		listed := func(after time.Duration) bool { return len(c.needingRenewal(due.Add(after))) > 0 }
		check := func(what string, ok bool) {
			if !ok {
				t.Errorf("with a notice of %v: not true: %s", notice, what)
			}
		}
		check("silent before", !use(end, -time.Second) && !listed(-time.Second))
		check("listed without a further request", listed(0))
		check("one warning a minute", use(end, 0) && !use(end, 59*time.Second) && use(end, time.Minute))
		check("listed only while in use", listed(6*day) && !listed(9*day))
		check("replaced", !use(next, time.Hour) && !listed(time.Hour))
		check("still in use elsewhere", use(end, 2*time.Hour) && !use(next, 3*time.Hour) && listed(day) && !listed(2*day))
		for i := range 100 {
			use(next.Add(time.Duration(i)), day)
		}
		check("bounded", len(c.all) == maxUsed)
	}
}
