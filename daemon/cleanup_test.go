package daemon

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
)

// whole is a configuration of which everything can be built, and nothing is contacted.
func whole(t *testing.T) *config.Configuration {
	cluster := config.DefaultCluster("c", config.Connection{Load: func() (*rest.Config, error) { return &rest.Config{Host: "https://192.0.2.1"}, nil }})
	cluster.Discovery.Mode, cluster.Balancer, cluster.HealthCheck = config.DiscoverNone, balancer.DefaultConfig(), health.DefaultConfig()
	return &config.Configuration{
		Clusters:  []config.Cluster{cluster},
		Listeners: []config.Listener{config.DefaultListener("l", "127.0.0.1:0", "c")},
		StateFile: filepath.Join(t.TempDir(), "state.json"),
	}
}

// Each of these breaks another step.
var broken = []struct {
	step   string
	edit   func(*config.Configuration)
	undone []string
}{
	{"a second cluster", func(c *config.Configuration) {
		second := c.Clusters[0]
		second.Name, second.Connection.Load = "d", func() (*rest.Config, error) { return nil, errors.New("no kubeconfig") }
		c.Clusters = append(c.Clusters, second)
	}, []string{"cluster c"}},
	{"a credential", func(c *config.Configuration) {
		c.Credentials = []auth.CredentialConfig{{Name: "broker", TokenFile: "/nonexistent"}}
	}, []string{"cluster c"}},
	{"a listener", func(c *config.Configuration) {
		c.Listeners[0].TLS = &config.ListenerTLS{CertFile: "/nonexistent", KeyFile: "/nonexistent"}
	}, []string{"listener l", "audit log", "cluster c"}},
	{"gossip", func(c *config.Configuration) {
		c.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", SecretKeyFiles: []string{"/nonexistent"}}
	}, []string{"listener l", "audit log", "cluster c"}},
}

// TestMain finds what is left running.
func TestAnErrorLeavesNothingOpen(t *testing.T) {
	for _, c := range broken {
		t.Run(c.step, func(t *testing.T) {
			cfg := whole(t)
			c.edit(cfg)
			core, logs := observer.New(zap.DebugLevel)
			if _, err := New(cfg, Options{Log: zap.New(core)}); err == nil {
				t.Fatal("no error")
			}
			want := slices.Concat(c.undone, []string{"gossip", "background work"})
			if c.step == "gossip" { // New prepares it before the first generation
				want = []string{"background work"}
			}
			if got := undone(logs); !slices.Equal(got, want) {
				t.Errorf("undone: %q, want %q", got, want)
			}
		})
	}
}

func TestARejectedReloadLeavesEverythingAsItWas(t *testing.T) {
	cfg := whole(t)
	next := cfg
	core, logs := observer.New(zap.DebugLevel)
	d, err := New(cfg, Options{Log: zap.New(core), Load: func() (*config.Configuration, error) { return next, nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	before := d.current.Load()
	for _, c := range broken {
		for name, change := range map[string]struct {
			edit func(*config.Cluster)
			kept []string // what has not changed, and so need not be undone
		}{
			"a new cluster": {func(c *config.Cluster) { c.Kubeconfig.Path = "/another" }, []string{"audit log"}},
			"a cluster that stays": {func(c *config.Cluster) {
				c.Servers, c.Balancer.Policy = []string{"https://192.0.2.2"}, balancer.PolicyRandom
			}, []string{"audit log", "cluster c"}},
		} {
			t.Run(c.step+" after "+name, func(t *testing.T) {
				next = whole(t)
				next.Clusters[0].Connection = cfg.Clusters[0].Connection
				change.edit(&next.Clusters[0])
				next.Listeners[0].Address = "localhost:0"
				c.edit(next)
				logs.TakeAll()
				if _, err := d.Reload(t.Context()); err == nil {
					t.Fatal("no error")
				}
				if d.current.Load() != before {
					t.Error("another generation is in force")
				}
				if is := before.clusters[0]; len(is.IDs()) != 1 || !is.Config().Equal(cfg.Clusters[0]) {
					t.Errorf("the cluster has changed to %+v with %v", is.Config(), is.IDs())
				}
				want := slices.DeleteFunc(slices.Clone(c.undone), func(part string) bool { return slices.Contains(change.kept, part) })
				if got := undone(logs); !slices.Equal(got, want) {
					t.Errorf("undone: %q, want %q", got, want)
				}
			})
		}
	}
	next = whole(t)
	next.Admin = admin.Config{Address: "127.0.0.1:0"}
	if _, err := d.Reload(t.Context()); err != nil {
		t.Errorf("a valid configuration: %v", err)
	}
}

func undone(logs *observer.ObservedLogs) (parts []string) {
	for _, line := range logs.FilterMessage("undoing what was prepared").All() {
		parts = append(parts, line.ContextMap()["what"].(string))
	}
	return parts
}
