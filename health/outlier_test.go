package health

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// left notes which targets requests should leave, and when for the first time.
func left(b *harness) map[string]time.Duration {
	first := map[string]time.Duration{}
	b.group.options.OnSilence = func(id string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if _, again := first[id]; !again {
			first[id] = time.Since(b.start)
		}
	}
	return first
}

func TestAServerIsAnOutlierOnlyIfAnotherResponds(t *testing.T) {
	for _, test := range []struct {
		name   string
		events []event
		want   map[string]time.Duration
	}{{
		name:   "one hangs",
		events: []event{becomes("1s a", frozen)},
		want:   map[string]time.Duration{"a": 3 * time.Second},
	}, {
		name:   "one cannot be connected to",
		events: []event{becomes("1s a", blackhole)},
		want:   map[string]time.Duration{"a": 3 * time.Second},
	}, {
		name:   "all are slow",
		events: []event{becomes("1s a", frozen), becomes("1s b", frozen)},
		want:   map[string]time.Duration{},
	}, {
		name: "a request times out, and then a probe",
		events: []event{
			becomes("500ms a", frozen), observes("500ms a", Timeout), // b responds at once
		},
		want: map[string]time.Duration{"a": 500 * ms},
	}, {
		name: "all are slow, but the requests at one pass",
		events: []event{
			becomes("1s a", frozen), becomes("1s b", frozen),
			becomes("9s b", up), observes("9.9s a", Pass), observes("10.5s a", Pass), observes("11.4s a", Pass),
		},
		want: map[string]time.Duration{"a": 13 * time.Second},
	}, {
		name: "the last resort is left as soon as there is another",
		events: []event{
			becomes("1s a", frozen),
			becomes("2.5s b", refuses), observes("2.5s b", Refused),
			becomes("20s b", up),
		},
		want: map[string]time.Duration{"a": 20200 * ms},
	}} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, Config{}, targets("a b")...)
				got := left(b)
				b.run()
				for _, e := range test.events {
					b.until(e.at)
					e.happen(b)
				}
				b.until(30 * time.Second)
				b.mu.Lock()
				defer b.mu.Unlock()
				if diff := cmp.Diff(test.want, got); diff != "" {
					t.Errorf("left (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestSlowServersRecoverTogether(t *testing.T) {
	bubble(t, Config{}, targets("a b c"), func(b *harness) {
		for _, id := range []string{"a", "b", "c"} {
			b.prober.set(id, frozen)
		}
		b.until(time.Minute)
		b.expectStates(Degraded)
		for i, id := range []string{"a", "b", "c"} { // a little later one after the other
			b.until(time.Minute + time.Duration(i)*300*ms)
			b.prober.set(id, up)
		}
		b.until(70 * time.Second)
		b.expectStates(Ready)
		if got := b.trouble(); got != "" {
			t.Errorf("trouble %q after the recovery", got)
		}
		for _, line := range b.take() {
			if strings.Contains(line, "DOWN") {
				t.Errorf("a server was DOWN: %s", line)
			}
		}
	})
}

func (b *harness) expectStates(want State) {
	b.t.Helper()
	for _, s := range b.group.Snapshot() {
		if s.State != want {
			b.t.Errorf("%s is %s (%s), want %s", s.ID, s.State, s.Reason, want)
		}
	}
}

// TestAnEgressProxyIsNotTheServer tells a server that hangs behind a proxy from
// one that the proxy does not reach.
func TestAnEgressProxyIsNotTheServer(t *testing.T) {
	for name, test := range map[string]struct {
		connects bool
		kind     ResultKind
		reason   string
	}{
		"it does not reach the server": {false, ConnectTimeout, "no connection through the egress proxy in time"},
		"the server hangs":             {true, Timeout, "accepts TCP, but the TLS handshake does not end in time: the process may hang"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				proxy := pipes(func(c net.Conn) {
					if test.connects {
						http.ReadRequest(bufio.NewReader(c))
						io.WriteString(c, "HTTP/1.1 200 Connected\r\n\r\n")
					}
					io.Copy(io.Discard, c)
				})
				p := prober(t, HTTPProberOptions{Dial: proxy, Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: "192.0.2.2:3128"})})
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				got := p.Probe(ctx, Target{ID: "a", URL: &url.URL{Scheme: "https", Host: "192.0.2.1:6443"}}, "/readyz", true)
				if got.Kind != test.kind || got.Reason("/readyz") != test.reason {
					t.Errorf("got %s (%s), want %s (%s)", got.Kind, got.Reason("/readyz"), test.kind, test.reason)
				}
			})
		})
	}
}

func TestAnotherRouteToAServerCountsOnlyAfterATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		both := targets("a b")
		both[1].Server = "a"
		b := newHarness(t, Config{}, both...)
		got := left(b)
		b.run()
		b.until(time.Second)
		b.prober.set("a", frozen)
		b.until(10 * time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		if got["a"] != 4*time.Second {
			t.Errorf("requests left at %v, want the timeout of the probe at 2s", got)
		}
	})
}

func TestASlowRequestTriggersAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{Interval: time.Hour}, targets("a b")...)
		b.group.options.Waiting = func(time.Duration) []string { return []string{"a"} }
		b.run()
		b.until(4 * time.Second)
		for id, want := range map[string]time.Duration{"a": slowRequestPoll + slowRequestCooldown, "b": 0} {
			if s, _ := b.group.Status(id); s.LastProbe.Sub(b.start) != want {
				t.Errorf("%s was last probed at %v, want %v", id, s.LastProbe.Sub(b.start), want)
			}
		}
	})
}
