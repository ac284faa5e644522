package source

import (
	"testing"
	"time"
)

func TestValidity(t *testing.T) {
	now := time.Now()
	for lifetime, leeway := range map[time.Duration]time.Duration{time.Hour: 10 * time.Second, 50 * time.Second: 5 * time.Second} {
		for range 100 {
			v := ValidFor(now, now.Add(lifetime))
			if part := v.RenewAt.Sub(now).Seconds() / lifetime.Seconds(); part < 0.749 || part > 0.851 {
				t.Fatalf("renewed at %.3f of the lifetime, want 0.75 to 0.85", part)
			}
			if v.RenewAt != v.RenewAt.Round(0) || v.Until != v.Until.Round(0) {
				t.Fatal("a monotonic time would not pass while the machine sleeps")
			}
			if got := v.Expiry.Sub(v.Until); got != leeway {
				t.Fatalf("leeway of %s is %s, want %s", lifetime, got, leeway)
			}
		}
	}
	if v := ValidFor(now, time.Time{}); v != (Validity{}) || !v.Usable(now) || v.Due(now) {
		t.Errorf("without expiry: %+v", v)
	}
}

func TestWithheld(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		leeway, lifetime, want time.Duration // want: before the expiry
	}{
		"at most the leeway":  {30 * time.Second, time.Hour, 30 * time.Second},
		"a tenth":             {30 * time.Second, time.Minute, 6 * time.Second},
		"nothing if it is 0":  {0, time.Hour, 0},
		"nothing once it was": {30 * time.Second, -time.Hour, 0},
	} {
		before := &Credential{Validity: Validity{Expiry: now.Add(c.lifetime)}}
		after := before.Withheld(now, c.leeway)
		if c.want == 0 && after != before || c.want > 0 && after.Validity.Expiry.Sub(after.Validity.Until).Round(time.Millisecond) != c.want {
			t.Errorf("%s: %+v", name, after.Validity)
		}
	}
}
