//go:build slow

package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/metrics"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
)

// These tests are about a `kuberelay proxy` that no client uses.

// restsWithin is how soon after a client's last request a proxy must enter idle mode.
const restsWithin = 50 * time.Second

// withEditedProxy is [withProxy] for another configuration. changes counts the servers' changes of state.
func withEditedProxy(t *testing.T, p *plan, edit func(*config.Configuration), do func(c caller, changes *atomic.Int32)) {
	t.Helper()
	findings := visit(t, p, logger(t), func(s *site) {
		var changes atomic.Int32
		s.log = s.log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
			return zapcore.NewTee(core, stateCounter{zapcore.NewNopCore(), &changes})
		}))
		s.editConfiguration = edit
		c, stop := s.throughKuberelay(false)
		defer stop()
		do(c, &changes)
	})
	for _, f := range findings {
		t.Error(f)
	}
}

type stateCounter struct {
	zapcore.Core
	changes *atomic.Int32
}

func (stateCounter) Enabled(zapcore.Level) bool          { return true }
func (c stateCounter) With([]zapcore.Field) zapcore.Core { return c }

func (c stateCounter) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if strings.HasPrefix(e.Message, "API server is ") {
		c.changes.Add(1)
	}
	return checked
}

// countedPlugin is a real exec plugin. The simulated clock stands still while it runs.
type countedPlugin struct{ dir string }

func (p countedPlugin) use(cfg *config.Configuration) {
	load := cfg.Clusters[0].Connection.Load
	cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
		c, err := load()
		c.BearerToken, c.ExecProvider = "", &api.ExecConfig{
			APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: api.NeverExecInteractiveMode,
			Command: "sh", Args: []string{"-c", `printf . >>"$0/runs"; cat "$0/answer"`, p.dir},
		}
		return c, err
	}
}

// expires sets the expiry time that the plugin reports from now on.
func (p countedPlugin) expires(t *testing.T, at time.Time) {
	t.Helper()
	answer := fmt.Sprintf(`{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":%q,"expirationTimestamp":%q}}`, probeToken, at.Format(time.RFC3339))
	if err := os.WriteFile(filepath.Join(p.dir, "answer"), []byte(answer), 0o600); err != nil {
		t.Error(err)
	}
}

func (p countedPlugin) runs() int {
	dots, _ := os.ReadFile(filepath.Join(p.dir, "runs")) // it may not have run yet
	return len(dots)
}

// simulatedEpoch is where the clock of each world begins.
var simulatedEpoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func TestAnIdleProxyRunsNoPlugin(t *testing.T) {
	const life = 10 * time.Minute
	for name, test := range map[string]struct {
		edit   func(*config.Configuration)
		probes int // at least, in the hour after the token's end
	}{
		"by default":        {func(*config.Configuration) {}, 0},
		"with own interval": {func(cfg *config.Configuration) { cfg.Clusters[0].HealthCheck.Interval = 20 * time.Second }, 400},
	} {
		t.Run(name, func(t *testing.T) {
			plugin := countedPlugin{t.TempDir()}
			plugin.expires(t, simulatedEpoch.Add(life))
			withEditedProxy(t, quietPlan(3, nil), func(cfg *config.Configuration) { plugin.use(cfg); test.edit(cfg) }, func(c caller, changes *atomic.Int32) {
				c.succeeds(t, 0, slack)
				time.Sleep(restsWithin)
				before := changes.Load()
				c.wait(c.ctx, life+time.Hour-c.now())
				if sent := c.ownRequests(life, forever); len(sent) < test.probes || test.probes == 0 && len(sent) > 0 {
					t.Errorf("%d requests after the token's end, want %d", len(sent), test.probes)
				}
				if n := changes.Load() - before; plugin.runs() != 1 || n != 0 || before == 0 {
					t.Errorf("%d runs of the plugin, and %d changes of state after %d; want 1 run and no more changes", plugin.runs(), n, before)
				}
				plugin.expires(t, time.Now().Add(life))
				c.succeeds(t, 0, slack)
				if plugin.runs() != 2 {
					t.Errorf("%d runs after the next request, want 2", plugin.runs())
				}
			})
		})
	}
}

func TestTheFirstReadAfterIdleModeTakesOneRoundTrip(t *testing.T) {
	const rtt = 100 * time.Millisecond
	for name, edit := range map[string]func(*plan){
		"one address":                    func(*plan) {},
		"three addresses":                func(p *plan) { p.v4 = 3 },
		"a discovered address too":       func(p *plan) { p.private = overVPN },
		"a balancer that cuts idle ones": func(p *plan) { p.idleCut = 35 * time.Second },
		"an egress proxy":                func(p *plan) { p.egress = true },
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, quietPlan(1, func(p *plan) { p.rtt = rtt; edit(p) }), func(c caller) {
				time.Sleep(10 * time.Second)
				c.succeeds(t, 0, slack)
				for _, rest := range []time.Duration{70 * time.Second, 5 * time.Minute, 317 * time.Second, 7 * time.Hour} {
					time.Sleep(rest)
					c.succeeds(t, 0, rtt*3/2)
				}
			})
		})
	}
}

// wakeups returns about an eighth of the times that a goroutine of this process has been woken.
func wakeups() (n uint64) {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	for _, count := range sample[0].Value.Float64Histogram().Counts {
		n += count
	}
	return n
}

func TestAProxyDoesNothingAfterEightIdleHours(t *testing.T) {
	withProxy(t, quietPlan(3, nil), func(c caller) {
		c.succeeds(t, 0, slack)
		time.Sleep(8*time.Hour + 5*time.Minute)
		if warm := c.ownRequests(7*time.Hour, 8*time.Hour); len(warm) < 59 {
			t.Errorf("%d requests in the eighth hour, want one a minute", len(warm))
		}
		// Other goroutines of the test's process may add to one measurement, but hardly to all.
		var counts []uint64
		for range 5 {
			before := wakeups()
			time.Sleep(24 * time.Hour)
			counts = append(counts, 8*(wakeups()-before))
		}
		if least := slices.Min(counts); least > 24*60 {
			t.Errorf("goroutines were woken about %d times in a day, want less than once a minute", least)
		}
		if late := c.ownRequests(8*time.Hour+time.Minute, 1000*time.Hour); len(late) > 0 {
			t.Errorf("%d requests after eight hours, the first of them %v", len(late), late[0])
		}
		c.succeeds(t, 0, slack)
	})
}

func TestTheNextRequestWorksWhateverHappenedInIdleMode(t *testing.T) {
	during := func(kind faultKind) func(*plan) {
		return func(p *plan) { p.faults = []fault{{kind: kind, from: 2 * time.Minute, to: 20 * time.Minute}} }
	}
	for name, edit := range map[string]func(*plan){
		"the server was away":         during(serverAway),
		"the network was away":        during(networkAway),
		"names did not resolve":       during(failingNames),
		"an outage began before rest": func(p *plan) { p.faults = []fault{{kind: serverAway, from: 20 * time.Second, to: 20 * time.Minute}} },
		"the name has other addresses": func(p *plan) {
			p.moves, p.faults = 2*time.Minute, []fault{{kind: addressesRetired, from: 3 * time.Minute, to: forever}}
		},
	} {
		for _, kind := range []callKind{readCall, listCall, writeCall} {
			for _, addresses := range []int{1, 3} {
				t.Run(fmt.Sprintf("%s, a %s, %d addresses", name, kind, addresses), func(t *testing.T) {
					withProxy(t, quietPlan(addresses, func(p *plan) { p.calls[0].kind = kind; edit(p) }), func(c caller) {
						c.succeeds(t, 0, slack)
						c.wait(c.ctx, 20*time.Minute+time.Second-c.now())
						c.succeeds(t, 0, slack)
					})
				})
			}
		}
	}
}

func TestAReadAfterIdleModeAndAChangeOfNetworkTakesAboutASecond(t *testing.T) {
	for _, kind := range []callKind{readCall, listCall} {
		for _, addresses := range []int{1, 3} {
			for _, ago := range []time.Duration{0, 20 * time.Second, 50 * time.Second, 10 * time.Minute} {
				t.Run(fmt.Sprintf("a %s, %d addresses, %v after the change", kind, addresses, ago), func(t *testing.T) {
					withProxy(t, quietPlan(addresses, func(p *plan) { p.calls[0].kind, p.rtt = kind, 100*time.Millisecond }), func(c caller) {
						c.succeeds(t, 0, slack)
						time.Sleep(5 * time.Minute)
						c.apply(fault{kind: clientMoves}, true)
						time.Sleep(ago)
						c.succeeds(t, 0, 1500*time.Millisecond)
					})
				})
			}
		}
	}
}
