package health

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var forbids = responds(Result{Kind: Pass, Code: 403})

func TestOnlyAResponseThatNeedsEtcdExcusesAHangingProbe(t *testing.T) {
	for want, kind := range map[State]ResultKind{Ready: Pass, Degraded: Alive} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, Config{}, targets("a b")...)
			b.run()
			b.prober.set("a", hangs("/readyz"))
			for at := time.Duration(0); at < 20*time.Second; at += 300 * time.Millisecond {
				b.until(at)
				b.group.Observe("a", kind)
			}
			if got := b.group.State("a"); got != want {
				t.Errorf("the server is %s, want %s", got, want)
			}
		})
	}
}

func TestAServerIsStaleOnlyBesideAHealthyOne(t *testing.T) {
	for name, c := range map[string]struct {
		own, other    behaviour
		standby, want bool
	}{
		"the other is ready":          {notReady(false, "etcd"), up, false, true},
		"the other hides readiness":   {notReady(false, "etcd"), forbids, false, false},
		"the other is on standby":     {notReady(false, "etcd"), up, true, false},
		"the server is shutting down": {notReady(true, "shutdown"), up, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, Config{}, targets("a b")...)
			b.group.options.OnStale = func(id string) { b.note("stale %s", id) }
			b.group.options.Standby = func(id string) bool { return c.standby && id == "b" }
			b.prober.set("a", c.own)
			b.prober.set("b", c.other)
			b.run()
			b.until(20 * time.Second)
			if log := strings.Join(b.take(), "\n"); strings.Contains(log, "stale a") != c.want {
				t.Errorf("%s: want stale: %t\n%s", name, c.want, log)
			}
		})
	}
}

// All of etcd is overloaded. Writes keep one server READY, and a few of its probes pass.
func TestAServerWhoseProbesAreExcusedMakesNoOtherStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{}, targets("a b")...)
		b.group.options.OnStale = func(id string) { b.note("stale %s", id) }
		b.run()
		b.prober.set("a", hangs("/readyz"))
		for at := time.Duration(0); at < time.Minute; at += 250 * time.Millisecond {
			if b.prober.set("b", hangs("/readyz")); at%(10*time.Second) >= 7*time.Second {
				b.prober.set("b", up)
			}
			b.until(at)
			b.group.Observe("b", Pass)
		}
		log := strings.Join(b.take(), "\n")
		if strings.Contains(log, "stale a") || b.group.State("a") == Ready || b.group.State("b") != Ready {
			t.Errorf("want only b to be READY, and nothing stale:\n%s", log)
		}
	})
}

func TestALostQuorumIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{}, targets("a b c")...)
		for _, id := range []string{"a", "b", "c"} {
			b.prober.set(id, notReady(false, "etcd"))
		}
		b.run()
		b.take()
		for i := range 60 {
			b.prober.set(string(rune('a'+i%3)), []behaviour{hangs("/readyz", "/livez"), notReady(false, "etcd")}[i%2])
			b.until(time.Duration(i+1) * time.Second)
		}
		if b.expect(); b.trouble() == "" {
			t.Error("no trouble was reported")
		}
	})
}

func TestA403AfterARestartIsNotReadiness(t *testing.T) {
	for name, c := range map[string]struct {
		before behaviour
		want   State
	}{"an API server": {up, Down}, "a gateway that always forbids": {forbids, Ready}} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, Config{}, targets("a b")...)
			b.prober.set("a", c.before)
			b.run()
			b.prober.set("a", refuses)
			b.until(5 * time.Second)
			b.prober.set("a", forbids)
			if b.until(15 * time.Second); b.group.State("a") != c.want {
				t.Errorf("%s is %s, want %s", name, b.group.State("a"), c.want)
			}
			if b.until(time.Minute); b.group.State("a") != Ready {
				t.Errorf("%s is %s although it has forbidden the probe for a minute", name, b.group.State("a"))
			}
		})
	}
}
