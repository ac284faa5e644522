package health

import (
	"cmp"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Config configures the active health checks of upstreams. A zero value selects the default.
type Config struct {
	// Path is the path to probe, relative to the upstream's URL. It can include a query. Default
	// /readyz.
	Path string `yaml:"path"`

	// Interval is the time between two probes of a READY upstream, ±20 %. It is at most 500ms
	// while the state is changing, and grows to 10s for a DOWN upstream. Default 2s, which becomes 1s
	// for an upstream that has passthrough or CONNECT connections.
	Interval time.Duration `yaml:"interval"`

	// Timeout is the time limit for one probe, from dialing to the end of the response. On slow
	// networks, it is raised to three times the upstream's connection time. Default 2s.
	Timeout time.Duration `yaml:"timeout"`

	// UnhealthyThreshold is the number of consecutive failures that mark an upstream DOWN. Two are
	// enough if it refuses connections or is unreachable. Default 3.
	UnhealthyThreshold int `yaml:"unhealthyThreshold"`

	// HealthyThreshold is the number of consecutive successful probes that mark an upstream READY
	// again. One is enough for a new upstream, or when no other upstream is usable. Default 2.
	HealthyThreshold int `yaml:"healthyThreshold"`
}

// DefaultConfig returns the defaults written at the fields of [Config].
func DefaultConfig() Config {
	return Config{
		Path:               "/readyz",
		Interval:           2 * time.Second,
		Timeout:            2 * time.Second,
		UnhealthyThreshold: 3,
		HealthyThreshold:   2,
	}
}

// Validate reports the first invalid field. Zero fields are valid.
func (c Config) Validate() error {
	switch {
	case c.Path != "" && !strings.HasPrefix(c.Path, "/"):
		return message.FieldErrorf("path", "%q must start with /", c.Path)
	case c.Interval < 0:
		return message.FieldErrorf("interval", "%s must not be negative", c.Interval)
	case c.Interval > 0 && c.Interval < 100*time.Millisecond:
		return message.FieldErrorf("interval", "%s is below the minimum of 100ms", c.Interval)
	case c.Timeout < 0:
		return message.FieldErrorf("timeout", "%s must not be negative", c.Timeout)
	case c.UnhealthyThreshold < 0:
		return message.FieldErrorf("unhealthyThreshold", "%d must not be negative", c.UnhealthyThreshold)
	case c.HealthyThreshold < 0:
		return message.FieldErrorf("healthyThreshold", "%d must not be negative", c.HealthyThreshold)
	}
	return nil
}

// withDefaults replaces zero and negative fields with their defaults.
func (c Config) withDefaults() Config {
	d := DefaultConfig()
	c.Path = cmp.Or(c.Path, d.Path)
	c.Interval = cmp.Or(max(c.Interval, 0), d.Interval)
	c.Timeout = cmp.Or(max(c.Timeout, 0), d.Timeout)
	c.UnhealthyThreshold = cmp.Or(max(c.UnhealthyThreshold, 0), d.UnhealthyThreshold)
	c.HealthyThreshold = cmp.Or(max(c.HealthyThreshold, 0), d.HealthyThreshold)
	return c
}
