package stream

import "github.com/kuberelay/kuberelay/internal/text/message"

// Config configures failover for watches and log streams, and watch sharing.
type Config struct {
	// Resume moves watches and log streams to another API server when theirs fails, without losing,
	// repeating or reordering events or lines. If that cannot be guaranteed, the stream ends. If
	// false, a stream always ends when its API server fails.
	Resume bool `yaml:"resume"`
	// Share serves identical watches by the same identity from one watch on the API server. With
	// auto, only single listeners share watches, because the API server's audit log then no longer
	// shows each client's watch. It requires Resume.
	Share Sharing `yaml:"share"`
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config { return Config{Resume: true, Share: ShareAuto} }

// Validate reports the first invalid field.
func (c Config) Validate() error {
	switch c.Share {
	case "", ShareAuto, ShareOff:
	case ShareOn:
		if !c.Resume {
			return message.FieldErrorf("share", `"on" requires that resume is true`)
		}
	default:
		return message.FieldErrorf("share", "%.20q: want auto, on, off", c.Share)
	}
	return nil
}

// Sharing says on which listeners watches are shared. The zero value is [ShareAuto].
type Sharing string

// The values of Sharing.
const (
	ShareAuto Sharing = "auto"
	ShareOn   Sharing = "on"
	ShareOff  Sharing = "off"
)

// Applies reports whether watches are shared on a single listener, or on a shared one.
func (s Sharing) Applies(single bool) bool {
	if single {
		return s != ShareOff
	}
	return s == ShareOn
}
