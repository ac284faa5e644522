package auth

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhichFailuresAClientCannotWaitOut(t *testing.T) {
	for name, test := range map[string]struct {
		daemon      bool
		takes, from time.Duration
		advice      string
	}{
		"a person's plugin":             {advice: "exec plugin fake-plugin failed: exit code 1; to see its output and log in, run: kubectl version"},
		"a daemon's, after 30 s":        {daemon: true, from: transientPeriod},
		"a daemon's that has timed out": {daemon: true, takes: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			p := &fakePlugin{takes: test.takes}
			p.fails.Store(true)
			withPlugin(t, p, func(t *testing.T, f *fixture) {
				f.rules.trusted = test.daemon
				for began := time.Now(); time.Since(began) < time.Minute; synctest.Sleep(time.Second / 2) {
					want := time.Since(began) >= test.from
					_, err := f.Lease(t.Context())
					if lasting, lasts := errors.AsType[permanentError](err); lasts != want || lasting.Advice() != test.advice {
						t.Fatalf("after %v: %v, lasting %t, with the advice %q", time.Since(began), err, lasts, lasting.Advice())
					}
				}
			})
		})
	}
}
