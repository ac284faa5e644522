package config

import (
	"reflect"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const (
	// DefaultGrace is short enough that nobody reaches for kill -9, and long
	// enough for a large LIST to finish.
	DefaultGrace = 10 * time.Second

	// DefaultDiscoveryInterval is how soon a replaced API server is noticed.
	DefaultDiscoveryInterval = 30 * time.Second

	// DefaultMaxHeaderBytes has room for the longest tokens and group lists in
	// use, but bounds the memory that malicious headers can take.
	DefaultMaxHeaderBytes = 64 << 10

	// maxMaxHeaderBytes is what kubectl proxy and API servers accept.
	maxMaxHeaderBytes = 1 << 20

	// DefaultAPIPrefix serves the API at the root.
	DefaultAPIPrefix = "/"

	// DefaultStaticPrefix is kubectl's.
	DefaultStaticPrefix = "/static/"
)

// DefaultCluster returns a cluster of the given name and connection with every
// default.
func DefaultCluster(name string, connection Connection) Cluster {
	return Cluster{
		Name:        name,
		Connection:  connection,
		Discovery:   DefaultDiscovery(),
		Balancer:    balancer.DefaultConfig(),
		HealthCheck: health.DefaultConfig(),
		Streams:     stream.DefaultConfig(),
		Hedge:       hedge.DefaultConfig(),
	}
}

// DefaultDiscovery returns the default discovery settings.
func DefaultDiscovery() Discovery {
	return Discovery{Mode: DiscoverEndpoints, Interval: DefaultDiscoveryInterval}
}

// DefaultListener returns a single-mode listener for a cluster with every
// default of kubectl proxy.
func DefaultListener(name, address, cluster string) Listener {
	return Listener{
		Name:           name,
		Address:        address,
		Cluster:        cluster,
		Mode:           Single,
		HTTP2:          true,
		MaxHeaderBytes: maxMaxHeaderBytes,
		Filter:         filter.DefaultConfig(),
		APIPrefix:      DefaultAPIPrefix,
		StaticPrefix:   DefaultStaticPrefix,
	}
}

// DefaultLog returns the default logging settings.
func DefaultLog() LogConfig {
	return LogConfig{Level: LevelInfo, Format: FormatAuto}
}

// Policies are the names of the balancer's policies, the default first.
func Policies() []string {
	var names []string
	for _, p := range balancer.Policies() {
		names = append(names, string(p))
	}
	return names
}

// SetDefaults sets every default of a cluster in a list.
func (c *Cluster) SetDefaults() { *c = DefaultCluster("", Connection{}) }

// SetDefaults sets every default of a client in a list.
func (c *Client) SetDefaults() { *c = Client{Limits: limit.DefaultConfig()} }

// SetDefaults sets every default of a listener in a list, except for its mode,
// which is required.
func (l *Listener) SetDefaults() {
	*l = DefaultListener("", "", "")
	l.Mode = ""
	l.MaxHeaderBytes = DefaultMaxHeaderBytes
}

// complete sets the defaults that depend on other fields, and fields that are
// not in the file.
func (c *Configuration) complete(file string) {
	c.Host.complete(&c.Gossip)
	c.keepContexts(file)
	for i := range c.Clusters {
		if ref := c.Clusters[i].Kubeconfig; ref.Path != "" {
			c.Clusters[i].Connection = KubeconfigConnection(ref)
		}
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Mode == Shared && isDefaultFilter(l.Filter) {
			l.Filter = filter.Config{}
		}
		if _, unix := unixSocket(l.Address); unix && l.SocketMode == 0 {
			l.SocketMode = DefaultSocketMode
		}
	}
}

// isDefaultFilter reports whether a filter has only defaults. A file may spell them out, with or without
// the paths of nodes.
func isDefaultFilter(f filter.Config) bool {
	onlyPods := filter.DefaultConfig()
	onlyPods.RejectPaths = []string{`^/api/.*/pods/.*/exec`, `^/api/.*/pods/.*/attach`}
	return reflect.DeepEqual(f, filter.DefaultConfig()) || reflect.DeepEqual(f, onlyPods)
}
