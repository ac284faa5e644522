//go:build slow

package sim

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const cluster = "simulated"

// settings are what an operator changes in a relay's configuration file.
type settings struct {
	without int          // this API server is not configured, counted from 1; 0: all are
	gone    map[int]bool // these clients are not configured
}

func clientName(n int) string { return fmt.Sprintf("c%d", n) }

// tokenOf is the token by which a relay knows a client.
func tokenOf(client string) string { return "simulated-token-of-" + client }

// withoutEgressProxy makes a connection ignore HTTPS_PROXY and the like in the test's environment.
func withoutEgressProxy(c config.Connection) config.Connection {
	load := c.Load
	c.Load = func() (*rest.Config, error) {
		loaded, err := load()
		if err == nil {
			loaded.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
		}
		return loaded, err
	}
	return c
}

// configuration is what a relay's configuration file says now.
func (r *relay) configuration() *config.Configuration {
	if r.owner != "" {
		return r.proxyConfiguration()
	}
	c := config.DefaultCluster(cluster, withoutEgressProxy(config.Connection{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: r.servers[0].url(), BearerToken: probeToken, CAData: authority().pem}, nil
	}}))
	if r.Single {
		c = r.commandCluster()
	}
	c.Discovery = config.Discovery{Mode: config.DiscoverNone, Interval: time.Minute}
	c.Balancer.Retry.MaxAttempts = r.Attempts
	c.Streams.Share = stream.ShareOn
	if r.Hedge > 0 {
		c.Hedge.After = hedge.After(r.Hedge)
	}
	for i, s := range r.servers[1:] {
		if i+2 != r.settings.without {
			c.Servers = append(c.Servers, s.url())
		}
	}
	front := config.DefaultListener("front", "systemd:front", c.Name)
	cfg := &config.Configuration{Clusters: []config.Cluster{c}, Log: config.DefaultLog(), Grace: 5 * time.Second}
	if !r.Single {
		front.Mode, front.Filter = config.Shared, filter.Config{}
		front.Identify, front.Hosts = []identify.Method{identify.Bearer}, []string{"127.0.0.1"}
		r.share(cfg)
	}
	cfg.Listeners = []config.Listener{front}
	if r.hasProxies() {
		service := front
		service.Name, service.Address, service.Hosts = "service", "systemd:service", []string{r.ip()}
		service.AdvertiseURL = r.advertiseURL()
		service.TLS = &config.ListenerTLS{CertFile: r.path("service.crt"), KeyFile: r.path("key")}
		cfg.Listeners = append(cfg.Listeners, service)
	}
	return cfg
}

// share adds the clients' identities and the relay's peers to the configuration.
func (r *relay) share(cfg *config.Configuration) {
	cfg.StateFile = r.stateFile()
	cfg.Credentials = []auth.CredentialConfig{{Name: "broker", TokenFile: r.path("token")}}
	cfg.Policies = []policy.Config{{Name: "all", Rules: []policy.Rule{{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}}}}}
	for n, c := range r.Clients {
		if r.settings.gone[n] {
			continue
		}
		name := clientName(n)
		sum := sha256.Sum256([]byte(tokenOf(name)))
		known := identify.Match{TokenSHA256: hex.EncodeToString(sum[:])}
		if c.Until > 0 {
			known.Expires = r.began.Add(warmUp + time.Duration(c.Until))
		}
		limits := limit.DefaultConfig()
		if c.Reads > 0 {
			limits = roomyLimits()
		}
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: name, Match: []identify.Match{known}, Limits: limits,
			Grants: []config.Grant{{
				Cluster: cluster, Credential: "broker", Policy: "all",
				// The group tells the ledger whose request it is, also through a peer.
				Impersonate: auth.Impersonation{User: name, Groups: []string{r.name()}},
			}},
		})
	}
	if r.Relays == 1 {
		return
	}
	cfg.Gossip = gossip.Config{BindAddress: r.ip() + ":7946", NodeName: r.name(), SecretKeyFiles: []string{r.path("gossip.key")}}
	for _, peer := range r.relays {
		cfg.Gossip.Peers = append(cfg.Gossip.Peers, peer.ip()+":7946")
	}
	if r.Relaying {
		cfg.Gossip.Relay = gossip.RelayConfig{
			BindAddress: "systemd:peers", CertFile: r.path(r.name() + ".crt"), KeyFile: r.path("key"), CAFile: r.path("relays.crt"),
		}
	}
}
