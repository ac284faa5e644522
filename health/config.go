package health

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Config is how upstreams are probed. A zero field takes its default.
type Config struct {
	// Path is appended to the upstream's URL, and may have a query. Default /readyz.
	Path string `yaml:"path"`

	// Interval is the time between two probes of a READY upstream, ±20 %. It is at most 500ms
	// while the state is changing, and grows to 10s for a DOWN upstream. Default 2s.
	Interval time.Duration `yaml:"interval"`

	// Timeout bounds one probe from dialling to the end of the answer. It is raised to three times
	// the time that connections to the upstream need, if that is more. Default 2s.
	Timeout time.Duration `yaml:"timeout"`

	// UnhealthyThreshold is how many failed samples in a row make an upstream DOWN; two if it
	// refuses connections or is unreachable. Default 3.
	UnhealthyThreshold int `yaml:"unhealthyThreshold"`

	// HealthyThreshold is how many passing probes in a row make it READY again; one for a
	// first verdict, or when no other upstream is usable. Default 2.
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
		return fmt.Errorf("path: %q must start with /", c.Path)
	case c.Interval < 0:
		return fmt.Errorf("interval: %s must not be negative", c.Interval)
	case c.Interval > 0 && c.Interval < 100*time.Millisecond:
		return fmt.Errorf("interval: %s is below the minimum of 100ms", c.Interval)
	case c.Timeout < 0:
		return fmt.Errorf("timeout: %s must not be negative", c.Timeout)
	case c.UnhealthyThreshold < 0:
		return fmt.Errorf("unhealthyThreshold: %d must not be negative", c.UnhealthyThreshold)
	case c.HealthyThreshold < 0:
		return fmt.Errorf("healthyThreshold: %d must not be negative", c.HealthyThreshold)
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
