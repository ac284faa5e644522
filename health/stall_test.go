package health

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// observed runs a group that is monitored.
func observed(t *testing.T, parts func() (Prober, Options), test func(g *Group, m *stall.Monitor)) {
	synctest.Test(t, func(t *testing.T) {
		var m stall.Monitor
		p, opts := parts()
		opts.Pulse = m.Of("health checks")
		g := NewGroup(Config{Interval: 2 * time.Second, Timeout: 2 * time.Second}, p, opts)
		g.Set([]Target{{ID: "a", URL: &url.URL{Scheme: "https", Host: "a"}}, {ID: "b", URL: &url.URL{Scheme: "https", Host: "b"}}})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{}, 2)
		go func() { m.Run(ctx); ended <- struct{}{} }()
		go func() { _ = g.Run(ctx); ended <- struct{}{} }()
		test(g, &m)
		cancel()
		<-ended
		<-ended
		if left := m.Subjects(); len(left) > 0 {
			t.Errorf("still watched after the end: %v", left)
		}
	})
}

// Whatever servers do, probing continues, and there is no alarm.
func TestServerFailuresDoNotTriggerTheWatchdog(t *testing.T) {
	for name, b := range map[string]behaviour{
		"passes": up, "hangs": hangs("/readyz", "/livez", pingPath), "hangs in part": hangs("/readyz"), "is red": notReady(true, "etcd"), "is dead": notReady(false, "etcd"),
		"refuses": responds(Result{Kind: Refused}),
	} {
		t.Run(name, func(t *testing.T) {
			observed(t, func() (Prober, Options) {
				p := newFakeProber()
				p.set("a", b)
				p.set("b", up)
				return p, Options{}
			}, func(_ *Group, m *stall.Monitor) {
				for range 600 {
					time.Sleep(time.Second)
					if err := m.Err(); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

func TestAHookThatHangsIsNoticed(t *testing.T) {
	var free chan struct{}
	observed(t, func() (Prober, Options) {
		p := newFakeProber()
		p.set("a", up)
		p.set("b", up)
		free = make(chan struct{})
		return p, Options{OnProbe: func(id string, _ Result) {
			if id == "a" {
				<-free
			}
		}}
	}, func(g *Group, m *stall.Monitor) {
		for range 20 { // asked for a probe again and again, it does not seem to move
			time.Sleep(time.Second)
			g.ProbeNow("")
		}
		if err := m.Err(); err == nil || !strings.HasPrefix(err.Error(), "health checks (a) has not moved since ") || strings.Contains(err.Error(), ";") {
			t.Errorf("%v", err)
		}
		close(free)
		time.Sleep(3 * time.Second)
		if err := m.Err(); err != nil {
			t.Errorf("after it: %v", err)
		}
	})
}

// stuckProber ignores the deadline of a probe.
type stuckProber struct{ free chan struct{} }

func (d stuckProber) Probe(context.Context, Target, string, bool) Result {
	<-d.free
	return Result{Kind: Pass}
}

func (stuckProber) Forget(string) {}

func TestAProbeThatNeverEndsIsNoticed(t *testing.T) {
	var d stuckProber
	observed(t, func() (Prober, Options) {
		d = stuckProber{make(chan struct{})}
		return d, Options{}
	}, func(g *Group, m *stall.Monitor) {
		for range 20 {
			time.Sleep(time.Second)
			g.Observe("a", Reset)
		}
		if err := m.Err(); err == nil || strings.Count(err.Error(), "health checks") != 2 {
			t.Errorf("%v", err)
		}
		close(d.free)
	})
}
