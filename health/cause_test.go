package health

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

var otherCluster = responds(Result{Kind: WrongCluster, Code: 200, Err: errors.New("belongs to another cluster")})

// probeOnce lets one regular probe of target a meet a behaviour, and returns the status after it.
func (b *harness) probeOnce(server behaviour) Status {
	before, _ := b.group.Status("a")
	b.prober.set("a", server)
	for {
		b.until(time.Since(b.start) + 10*ms)
		if s, _ := b.group.Status("a"); s.LastProbe.After(before.LastProbe) {
			return s
		}
	}
}

func TestTheCauseFollowsTheProbes(t *testing.T) {
	unready := notReady(true, "log")
	for name, test := range map[string]struct {
		probes []behaviour
		want   []string
	}{
		"another cluster counts at once": {
			[]behaviour{refuses401, otherCluster},
			[]string{"MISCONFIGURED credential", "MISCONFIGURED wrong-cluster"},
		},
		"no other error clears it": {
			[]behaviour{otherCluster, refuses401, refuses401, badCert, badCert, unready, unready, otherCluster},
			[]string{"MISCONFIGURED wrong-cluster"},
		},
		"nor does a restart": {
			[]behaviour{otherCluster, refuses, refuses, unreachable, unreachable, unreachable, refuses401, refuses401},
			[]string{"MISCONFIGURED wrong-cluster", "DOWN wrong-cluster", "MISCONFIGURED wrong-cluster"},
		},
		"a passed probe does": {
			[]behaviour{otherCluster, up, refuses401, refuses401},
			[]string{"MISCONFIGURED wrong-cluster", "MISCONFIGURED credential"},
		},
		"other causes need two equal results": {
			[]behaviour{badCert, refuses401, refuses401, badCert, badCert},
			[]string{"MISCONFIGURED certificate", "MISCONFIGURED credential", "MISCONFIGURED certificate"},
		},
		"alternating results change nothing": {
			[]behaviour{badCert, refuses401, badCert, refuses401, badCert, refuses401},
			[]string{"MISCONFIGURED certificate"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, Config{}, targets("a b"), func(b *harness) {
				for _, server := range test.probes {
					b.probeOnce(server)
				}
				var got []string
				for _, line := range b.take() {
					_, to, _ := strings.Cut(line, "→")
					got = append(got, to)
				}
				if diff := cmp.Diff(test.want, got); diff != "" {
					b.t.Errorf("transitions (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestANewCauseKeepsTheAgeAndTheBackoff(t *testing.T) {
	bubble(t, Config{}, targets("a b"), func(b *harness) {
		first := b.probeOnce(badCert)
		b.until(2 * time.Minute)
		changed := b.probeOnce(otherCluster)
		next := b.probeOnce(badCert)
		if changed.Cause != WrongCluster || !next.Since.Equal(first.Since) {
			b.t.Errorf("the cause is %v since %v, want wrong-cluster since %v", changed.Cause, next.Since, first.Since)
		}
		if gap := next.LastProbe.Sub(changed.LastProbe); gap != backoffMax*9/10 {
			b.t.Errorf("the next probe came after %v", gap)
		}
		if want := "belongs to another cluster; now: certificate expired"; next.Reason != want {
			b.t.Errorf("the reason is %q, want %q", next.Reason, want)
		}
	})
}

// A route through a peer is tried only for a server that times out.
func TestTheCauseOfADegradedServerSaysWhetherItResponds(t *testing.T) {
	bubble(t, Config{}, targets("a"), func(b *harness) {
		servers := map[ResultKind]behaviour{NotReady: notReady(true, "log"), Timeout: frozen}
		for _, want := range []ResultKind{NotReady, Timeout, NotReady} {
			b.prober.set("a", servers[want])
			b.until(time.Since(b.start) + 15*time.Second)
			if s, _ := b.group.Status("a"); s.State != Degraded || s.Cause != want {
				b.t.Errorf("%v with the cause %v, want DEGRADED with %v", s.State, s.Cause, want)
			}
		}
	})
}

func TestWhenAServerWithAClosedPortLosesItsConnections(t *testing.T) {
	for name, test := range map[string]struct {
		probes []behaviour
		other  behaviour
		want   bool
	}{
		"its machine is switched off": {[]behaviour{blackhole, blackhole, blackhole}, up, true},
		"its route goes away":         {[]behaviour{blackhole, unreachable, unreachable}, up, true},
		"it refuses in between":       {[]behaviour{blackhole, blackhole, refuses, blackhole, blackhole}, up, false},
		"it resets connections":       {[]behaviour{resets, resets, resets, resets}, up, false},
		"no server has a route":       {[]behaviour{unreachable, unreachable, unreachable, unreachable}, unreachable, false},
		"all packets are lost":        {[]behaviour{blackhole, blackhole, blackhole, blackhole}, blackhole, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, Config{}, targets("a b")...)
				replaced := false
				b.group.options.OnReplaced = func(id string) { replaced = replaced || id == "a" }
				b.run()
				b.probeOnce(refuses)
				if s := b.probeOnce(refuses); s.State != Down {
					t.Fatalf("with a closed port, it is %v", s.State)
				}
				b.prober.set("b", test.other)
				for _, server := range test.probes {
					b.probeOnce(server)
				}
				b.prober.set("a", refuses)
				b.prober.set("b", up)
				b.until(2 * time.Minute)
				if replaced != test.want {
					t.Errorf("replaced: %t, want %t", replaced, test.want)
				}
			})
		})
	}
}

func TestPassthroughConnectionsThatSendGetTheirGraceAfterAClosedPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{}, targets("a b")...)
		reset := b.withPassthrough(time.Hour)
		b.run()
		b.prober.set("a", refuses)
		b.until(10 * time.Second)
		began := b.probeOnce(blackhole).LastProbe.Sub(b.start)
		b.until(2 * time.Minute)
		got := time.Duration(reset.Load()) - began
		if want := sendingGrace + passthroughSilence; got < want || got > want+slowRequestPoll {
			t.Errorf("reset after %v without a response, want %v", got, want)
		}
	})
}
