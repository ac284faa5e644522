package stream

import (
	"errors"
	"fmt"
)

// Config controls whether watches and followed logs outlive their API server, and whether
// watches are shared.
type Config struct {
	// Resume continues them on another API server, without losing, repeating or reordering an
	// event or a line; if that cannot be guaranteed, they end. With false, they always end
	// with their API server.
	Resume bool `yaml:"resume"`
	// Share lets identical watches of one identity read from one watch at the API server. auto
	// does so on single listeners only, because the API server's audit log then omits each
	// client's watch. It needs resume.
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
			return errors.New(`share: "on" requires that resume is true`)
		}
	default:
		return fmt.Errorf("share: %.20q: want auto, on, off", c.Share)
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
func (s Sharing) Applies(single bool) bool { return s == ShareOn || single && s != ShareOff }
