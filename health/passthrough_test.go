package health

import (
	"context"
	"crypto/tls"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const milli = time.Millisecond

// withPassthrough gives target a connections that receive data for a time. It returns the time of their
// first reset.
func (b *harness) withPassthrough(sendsUntil time.Duration) *atomic.Int64 {
	reset := new(atomic.Int64)
	b.group.options.Passthrough = func(id string) (bool, time.Time) {
		return id == "a", b.start.Add(min(time.Since(b.start), sendsUntil))
	}
	b.group.options.OnResetPassthrough = func(string) { reset.CompareAndSwap(0, int64(time.Since(b.start))) }
	return reset
}

func TestWhenPassthroughConnectionsAreReset(t *testing.T) {
	onlyHandshakes := func(ctx context.Context, path string) Result {
		httptrace.ContextClientTrace(ctx).TLSHandshakeDone(tls.ConnectionState{}, nil)
		return frozen(ctx, path)
	}
	distant := func(ctx context.Context, path string) Result {
		r := frozen(ctx, path)
		r.connectTime = 500 * milli
		return r
	}
	// The failure begins just before the probe at 10 s, from which all times count.
	const begin = 10 * time.Second
	for name, c := range map[string]struct {
		config                   Config
		own, other               behaviour
		lasts, otherLasts, sends time.Duration
		want                     time.Duration // 0: never
	}{
		"no power":                           {own: blackhole, want: 3300 * milli},
		"no route":                           {own: unreachable, want: 3300 * milli},
		"no route for 2.7 s":                 {own: unreachable, lasts: 2700 * milli},
		"a closed port":                      {own: refuses},
		"slow for 20 s, but sending":         {own: frozen, lasts: 20 * time.Second, sends: time.Hour},
		"hung, but sending":                  {own: frozen, sends: time.Hour, want: 28300 * milli},
		"all are slow for 40 s, but sending": {own: frozen, other: frozen, otherLasts: 40 * time.Second, sends: time.Hour},
		"it stops sending when DOWN":         {own: frozen, sends: 20 * time.Second, want: 23300 * milli},
		"handshakes count until DOWN":        {own: onlyHandshakes, want: 6 * time.Second},
		"a slow network":                     {own: distant, want: 4300 * milli},
		"a longer timeout":                   {config: Config{Timeout: 4 * time.Second}, own: frozen, want: 6600 * milli},
		"a shorter timeout":                  {config: Config{Timeout: 500 * milli}, own: frozen, want: 1500 * milli},
		"a higher threshold":                 {config: Config{UnhealthyThreshold: 9}, own: frozen, want: 9900 * milli},
		"all are unresponsive":               {own: blackhole, other: blackhole},
		"the other hides readiness":          {own: frozen, other: forbids, want: 3300 * milli},
		"the other is back earlier":          {own: frozen, lasts: 3900 * milli, other: frozen, otherLasts: time.Second},
		"etcd hangs":                         {own: hangs("/readyz"), sends: time.Hour, want: 4400 * milli},
		"etcd fails at once":                 {own: notReady(false, "etcd"), sends: time.Hour, want: 2400 * milli},
		"all lose etcd":                      {own: notReady(false, "etcd"), other: notReady(false, "etcd")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, c.config, targets("a b")...)
				reset := b.withPassthrough(begin + c.sends)
				b.run()
				b.until(begin - milli)
				b.prober.set("a", c.own)
				b.prober.set("b", c.other)
				for id, lasts := range map[string]time.Duration{"a": c.lasts, "b": c.otherLasts} {
					if lasts > 0 {
						time.AfterFunc(lasts, func() { b.prober.set(id, up) })
					}
				}
				b.until(time.Minute)
				if s, _ := b.group.Status("a"); s.LastError == "" {
					t.Error("no probe has failed")
				}
				got := time.Duration(reset.Load())
				if late := got - begin - c.want; c.want == 0 && got != 0 || c.want != 0 && (late < 0 || late > slowRequestPoll) {
					t.Errorf("reset after %v, want %v", got-begin, c.want)
				}
			})
		})
	}
}

func TestAStallOfThisProcessIsNoSilenceOfTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{}, targets("a b")...)
		reset := b.withPassthrough(0)
		b.group.options.Waiting = func(time.Duration) []string {
			if time.Since(b.start) == time.Second {
				<-time.After(4 * time.Second)
			}
			return nil
		}
		b.run()
		b.prober.set("a", frozen)
		b.until(time.Minute)
		if got, want := time.Duration(reset.Load()), 5*time.Second+passthroughSilence; got != want {
			t.Errorf("reset at %v, want %v", got, want)
		}
	})
}

func TestOnlyAServerWithPassthroughConnectionsIsProbedEverySecond(t *testing.T) {
	for interval, want := range map[time.Duration][2]int{0: {60, 30}, 5 * time.Second: {12, 12}} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, Config{Interval: interval}, targets("a b")...)
			b.withPassthrough(0)
			b.run()
			b.until(time.Minute - milli)
			if got := [2]int{len(b.prober.times("a", "/readyz")), len(b.prober.times("b", "/readyz"))}; got != want {
				t.Errorf("interval %v: %v probes in a minute, want %v", interval, got, want)
			}
		})
	}
}
