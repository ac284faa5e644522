package auth

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// probeFor asks for the credential every 2 s, as the probes do, and returns how often the plugin ran.
func probeFor(f *fixture, p *fakePlugin, d time.Duration, refused bool) int32 {
	ctx, before := Unattended(context.Background()), p.runs.Load()
	for range d / (2 * time.Second) {
		if l, err := f.Lease(ctx); err == nil && refused {
			_, _ = f.Refused(ctx, l)
		}
		synctest.Sleep(2 * time.Second)
	}
	return p.runs.Load() - before
}

func TestOnlyAClientRunsAUsersPluginThatHasFailed(t *testing.T) {
	p := &fakePlugin{ttl: time.Minute}
	withPlugin(t, p, func(t *testing.T, f *fixture) {
		f.token()
		p.fails.Store(true)
		if runs := probeFor(f, p, 12*time.Hour, false); runs != 1 {
			t.Errorf("without clients, the failing plugin ran %d times, want once", runs)
		}
		p.fails.Store(false)
		if _, err := f.Lease(t.Context()); err != nil {
			t.Fatalf("a client after a new login: %v", err)
		}
		if runs := probeFor(f, p, 10*time.Minute, false); runs < 10 {
			t.Errorf("a token of a minute was renewed %d times in 10 minutes", runs)
		}
	})
}

func TestUnattendedRunsThatDoNotHelpBecomeRare(t *testing.T) {
	for name, test := range map[string]struct {
		fails, refused bool
	}{
		"a daemon's plugin fails": {fails: true},
		"every token is refused":  {refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := &fakePlugin{}
			p.fails.Store(test.fails)
			withPlugin(t, p, func(t *testing.T, f *fixture) {
				f.rules.trusted = test.fails
				if runs := probeFor(f, p, time.Minute, test.refused); runs < 3 || runs > 5 {
					t.Errorf("%d runs in the first minute, want 3 to 5", runs)
				}
				probeFor(f, p, 20*time.Minute, test.refused)
				if runs := probeFor(f, p, time.Hour, test.refused); runs < 5 || runs > 6 {
					t.Errorf("%d runs in a later hour, want one in 10 minutes", runs)
				}
			})
		})
	}
}
