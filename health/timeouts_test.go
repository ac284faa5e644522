package health

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestADownServerIsReplacedOnlyByOneThatResponds(t *testing.T) {
	unresolved := responds(Result{Kind: Unresolved, Err: errors.New("host name not resolved")})
	type change struct {
		at time.Duration
		id string
		to behaviour
	}
	const s = time.Second
	for name, test := range map[string]struct {
		changes []change
		want    []string
	}{
		"one hangs":                        {[]change{{s, "a", frozen}}, []string{"a"}},
		"one is unreachable":               {[]change{{s, "a", unreachable}}, []string{"a"}},
		"one fails readyz and livez":       {[]change{{s, "a", notReady(false, "log")}}, []string{"a"}},
		"one has closed its port":          {[]change{{s, "a", refuses}}, nil},
		"the name of one is not resolved":  {[]change{{s, "a", unresolved}}, nil},
		"the network is down":              {[]change{{s, "a", unreachable}, {s, "b", unreachable}}, nil},
		"all packets are lost for a while": {[]change{{s, "a", blackhole}, {s, "b", blackhole}, {20 * s, "a", up}, {20 * s, "b", up}}, nil},
		"only one of two returns":          {[]change{{s, "a", blackhole}, {s, "b", blackhole}, {20 * s, "b", up}}, []string{"a"}},
		"one is lost twice":                {[]change{{s, "a", unreachable}, {10 * s, "a", up}, {20 * s, "a", unreachable}}, []string{"a", "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, Config{}, targets("a b")...)
				var got []string
				wasDown := false
				b.group.options.OnTransition = func(tr Transition) {
					b.mu.Lock()
					defer b.mu.Unlock()
					wasDown = wasDown || tr.To == Down
				}
				b.group.options.OnReplaced = func(id string) { got = append(got, id) }
				b.run()
				for _, c := range test.changes {
					b.until(c.at)
					b.prober.set(c.id, c.to)
				}
				b.until(time.Minute)
				if diff := cmp.Diff(test.want, got); diff != "" || !wasDown {
					t.Errorf("a server was DOWN: %t; replaced (-want +got):\n%s", wasDown, diff)
				}
			})
		})
	}
}

func TestHealthDataTracksServerActivity(t *testing.T) {
	bubble(t, Config{}, targets("a b"), func(b *harness) {
		at := func(d time.Duration) time.Time { return b.start.Add(d) }
		b.until(time.Second)
		if e := b.group.HealthData("a"); !e.SilentSince.IsZero() || !e.AnsweringSince.Equal(at(0)) || !e.Alternative {
			t.Errorf("while both answer: %+v", e)
		}
		b.prober.set("a", frozen)
		b.prober.set("b", frozen)
		b.until(20 * time.Second)
		if e := b.group.HealthData("a"); !e.SilentSince.Equal(at(0)) || !e.AnsweringSince.IsZero() || e.Alternative {
			t.Errorf("while both are frozen: %+v", e)
		}
		b.group.Observe("a", Pass)
		if e := b.group.HealthData("a"); !e.SilentSince.Equal(at(20 * time.Second)) {
			t.Errorf("after an answer to a request: %+v", e)
		}
		b.prober.set("b", func(ctx context.Context, path string) Result {
			r := frozen(ctx, path)
			r.handshakeDone = true
			return r
		})
		b.until(time.Minute)
		if e := b.group.HealthData("b"); time.Since(e.SilentSince) > 3*time.Second {
			t.Errorf("while a slow server completes handshakes: %+v", e)
		}
	})
}
