package hedge

import (
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Config configures hedged reads: a slow read is also sent to a second API server, and the
// first successful response is used.
type Config struct {
	// After is how long to wait for the first API server before hedging, from 1ms to 1m, or off to
	// disable hedging. With auto, the delay is the 95th percentile latency of such reads in the
	// last minute, and at least 50ms. If that latency reaches about 1s, hedging pauses because the
	// whole cluster is slow. Only reads of single objects and short lists of built-in resources are
	// hedged.
	After After `yaml:"after"`
	// Budget is the fraction of requests that may be hedged, from 0 to 1. Unused budget accumulates
	// for 10 s, or up to 10 hedges.
	Budget float64 `yaml:"budget"`
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config { return Config{After: Auto, Budget: 0.05} }

// Validate reports the first invalid field.
func (c Config) Validate() error {
	if c.Budget < 0 || c.Budget > 1 {
		return message.FieldErrorf("budget", "%v: must be between 0 and 1", c.Budget)
	}
	return nil
}

// After is a duration, [Auto] or [Off].
type After time.Duration

// The values of After that are not durations.
const (
	Off  After = 0
	Auto After = -1
)

// The range of valid durations. Below it, most delays are noise. Above it, an API server has
// already given up the read.
const (
	minAfter = time.Millisecond
	maxAfter = time.Minute
)

// UnmarshalText reads auto, off, or a duration such as 100ms.
func (a *After) UnmarshalText(text []byte) error {
	switch s := string(text); s {
	case "auto":
		*a = Auto
	case "off":
		*a = Off
	default:
		d, err := time.ParseDuration(s)
		if err != nil || d < minAfter || d > maxAfter {
			return fmt.Errorf("%.20q: want auto, off, or a duration between %s and %s, such as 100ms", s, minAfter, maxAfter)
		}
		*a = After(d)
	}
	return nil
}

// String returns what UnmarshalText reads.
func (a After) String() string {
	switch a {
	case Off:
		return "off"
	case Auto:
		return "auto"
	}
	return time.Duration(a).String()
}
