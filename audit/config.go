package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Levels of [Config].
const (
	// LevelNone records nothing.
	LevelNone = "None"
	// LevelMetadata records who asked for what, when, and the outcome; no
	// bodies and no headers.
	LevelMetadata = "Metadata"
)

// What happens to requests when an event cannot be written.
const (
	// OnFailureBlock refuses mutating requests and upgrades, with 503, while
	// their events cannot be written. Reads continue.
	OnFailureBlock = "block"
	// OnFailureBlockAll refuses all requests, including reads: each is recorded
	// before it is sent, and again at its end.
	OnFailureBlockAll = "block-all"
	// OnFailureIgnore lets all requests pass; the loss is logged and counted.
	OnFailureIgnore = "ignore"
)

// StandardOutput is the File of a [Config] that stands for standard output, as at kube-apiserver.
const StandardOutput = "-"

// Config is the audit log. It is off while File is empty.
type Config struct {
	// File is appended to, and created with mode 0600 in an existing directory. To rotate it,
	// rename it: a new file follows within a second, or at once on SIGHUP. It must be a
	// regular file that group and others cannot write. "-" is standard output.
	File string `yaml:"file"`
	// Level is how much is recorded. Metadata has who requested what, when, and the outcome,
	// without bodies or headers. Default Metadata.
	Level string `yaml:"level"`
	// OnFailure is what happens while events cannot be written. block refuses requests that
	// may change something (503); block-all also refuses reads; ignore refuses nothing, and
	// the log has a gap. Default block.
	OnFailure string `yaml:"onFailure"`
}

// DefaultConfig returns the defaults. Without a file, the audit log is off.
func DefaultConfig() Config { return Config{Level: LevelMetadata, OnFailure: OnFailureBlock} }

// Validate reports all invalid fields, as a joined error. Empty fields are
// valid. Only [Open] checks the file itself.
func (c Config) Validate() error {
	return errors.Join(
		prefix("level", oneOf(c.Level, LevelMetadata, LevelNone)),
		prefix("onFailure", oneOf(c.OnFailure, OnFailureBlock, OnFailureBlockAll, OnFailureIgnore)),
	)
}

func (c Config) withDefaults() Config {
	d := DefaultConfig()
	if c.Level == "" {
		c.Level = d.Level
	}
	if c.OnFailure == "" {
		c.OnFailure = d.OnFailure
	}
	return c
}

func prefix(field string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", field, err)
}

func oneOf(value string, allowed ...string) error {
	if value == "" || slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("%q: want %s", value, strings.Join(allowed, ", "))
}
