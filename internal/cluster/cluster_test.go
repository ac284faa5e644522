package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAServerThatFailsAndComesBack(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all, func(o *Options) {
			o.Config.HealthCheck.Interval, o.Config.HealthCheck.Timeout = 100*time.Millisecond, 500*time.Millisecond
		})
		first, second := all[0].Addr, all[1].Addr
		c.awaitState(first, "READY")
		c.awaitState(second, "READY")
		if err := c.Ready(); err != nil || !slices.Equal(c.IDs(), []string{first, second}) || !c.Probed(first) {
			t.Errorf("ready: %v, upstreams %v, probed %t", err, c.IDs(), c.Probed(first))
		}
		c.awaitCall("observed " + c.Keys()[second])

		all[1].SetFault(fakeapi.Freeze)
		c.awaitCall("abandon " + second)
		c.awaitState(second, "DOWN")
		c.awaitCall("cut " + second)
		if o, ok := c.Observation(second); !ok || o.State != "DOWN" || o.Breaker != "closed" {
			t.Errorf("this host sees %+v, %t", o, ok)
		}
		outage := time.Now()
		all[0].Down()
		c.awaitState(first, "DOWN")
		if err := c.Ready(); err == nil || !strings.Contains(err.Error(), first+" is DOWN") {
			t.Errorf("ready: %v, want the reason of each server", err)
		}
		if o := c.explainOutage(outage); !strings.HasPrefix(o.States, first) || !o.Wait || !o.Retry {
			t.Errorf("got %+v, want to wait and to retry", o)
		}
		if o := c.explainOutage(time.Now().Add(holdWindow + time.Second)); !strings.HasPrefix(o.States, first) || o.Wait || !o.Retry {
			t.Errorf("later in the outage: got %+v, want only to retry", o)
		}
		all[0].Up()
		c.ProbeNow(first)
		c.awaitState(first, "READY")
	})
}

func TestAnOutageIsLongOnlyIfNoServerWasUsableRecently(t *testing.T) {
	now := time.Now()
	was := func(s health.State, ago time.Duration) health.Status {
		return health.Status{State: s, Since: now.Add(-ago)}
	}
	for name, test := range map[string]struct {
		servers []health.Status
		want    bool
	}{
		"all have been down for long": {
			[]health.Status{was(health.Down, time.Minute), was(health.Misconfigured, time.Minute)}, true,
		},
		"one went down a moment ago": {
			[]health.Status{was(health.Down, time.Minute), was(health.Down, time.Second)}, false,
		},
		"one is READY, its breaker is open": {
			[]health.Status{was(health.Down, time.Minute), was(health.Ready, time.Minute)}, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := isLongOutage(test.servers, now); got != test.want {
				t.Errorf("%t, want %t", got, test.want)
			}
		})
	}
}

func TestDiscoveredServersAreAdded(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[0].SetEndpoints(all[0].Addr, all[1].Addr)
		c := run(t, all[:1], func(o *Options) {
			o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Second}
		})
		c.awaitState(all[1].Addr, "READY")
		c.awaitCall("changed")
		if got := c.upstream(all[1].Addr).Source; got != admin.SourceDiscovered {
			t.Errorf("source %q", got)
		}
	})
}

func TestServersOfDifferentClusters(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		all := []*fakeapi.Server{
			fakeapi.New(t, fakeapi.Options{CA: ca, UID: "one"}), fakeapi.New(t, fakeapi.Options{CA: ca, UID: "other"}),
		}
		c := run(t, all)
		if err := c.CheckIdentity(t.Context()); err == nil || !strings.Contains(err.Error(), "different clusters") {
			t.Errorf("error %v at start", err)
		}
		c.awaitState(all[1].Addr, "MISCONFIGURED")
		c.awaitState(all[0].Addr, "READY")
		c.awaitCall("cut " + all[1].Addr)
	})
}

func TestNothingStaysOpenAfterAnError(t *testing.T) { // TestMain looks for goroutines
	broken := errors.New("no kubeconfig")
	for name, edit := range map[string]func(*Options){
		"a kubeconfig that cannot be read": func(o *Options) {
			o.Config.Connection.Load = func() (*rest.Config, error) { return nil, broken }
		},
		"a server that is not a URL": func(o *Options) { o.Config.Servers = []string{"://"} },
	} {
		testnet.Run(t, name, func(t *testing.T) {
			o := validOptions(t)
			edit(&o)
			if c, err := New(o); err == nil {
				c.Close()
				t.Error("no error")
			}
		})
	}
}

// validOptions returns options with which New succeeds.
func validOptions(t testing.TB) (o Options) {
	t.Helper()
	build(t, func() (*rest.Config, error) {
		return &rest.Config{Host: "https://192.0.2.1:6443"}, nil
	}, func(built *Options) { o = *built })
	return o
}

func TestAResponseToAnotherRequestIsReportedOnce(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := unstarted(t)
		for range 3 {
			c.Mismatched(id)
		}
		if len(c.events) != 1 || c.events[0].Kind != admin.EventMismatch ||
			c.logs.FilterMessageSnippet("response to another").Len() != 1 {
			t.Errorf("events %v, log %v, want one of each", c.events, c.logs.All())
		}
	})
}

func TestPassiveHealthChecksChangeTheState(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all)
		id := all[0].Addr
		c.awaitState(id, "READY")
		for _, o := range []health.ResultKind{
			health.Pass, health.Alive, health.Reset, health.Timeout,
		} {
			c.Observe(id, o, nil)
		}
		c.NoUpstream()
		c.Attempted(id, admin.OutcomeReset, time.Millisecond)
		c.Retried(admin.OutcomeReset)
		c.Retried("refused")
		c.BudgetExhausted()
		c.await("a timeout makes the server SUSPECT", func() bool {
			return c.logs.FilterMessage("API server is SUSPECT").Len() > 0
		})
		all[0].Down()
		c.Observe(id, health.Refused, errors.New("connection refused"))
		c.awaitState(id, "DOWN")
		all[0].Up()
		c.awaitState(id, "READY")
		c.Observe(id, health.ShuttingDown, nil)
		c.awaitState(id, "DEGRADED")
	})
}

func TestAFailureThatAllServersShareIsLogged(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, _ := unstarted(t)
		c.logTrouble("etcd")
		c.logTrouble(health.AllSlow)
		c.logTrouble("")
		if c.logs.FilterMessage("all API servers report the same failure; still sending traffic").Len() != 1 ||
			c.logs.FilterMessage("all API servers are slow; still sending traffic").Len() != 1 ||
			c.logs.FilterMessage("API servers no longer share a failure").Len() != 1 {
			t.Errorf("log %v", c.logs.All())
		}
	})
}

// The health group shows a new state before it calls onTransition.
func TestARequestWaitsUntilTheFirstReadyServerIsInTheBalancer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := run(t, servers(t, 1))
		c.await("the first transition", func() bool { return c.everReady.Load() && c.member(c.IDs()[0]).probed.Load() })
		c.everReady.Store(false)
		if o := c.Outage(nil); !o.Wait {
			t.Errorf("the request fails at once: %s", o.States)
		}
	})
}
