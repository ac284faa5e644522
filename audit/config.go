package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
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

// Config configures the audit log. Set File to enable it.
type Config struct {
	// File is the path of the audit log, or "-" for standard output. kuberelay appends to the file,
	// or creates it with mode 0600 if its directory exists. It must be a regular file that only its
	// owner can write. To rotate the log, rename it: a new file is opened within a second, or
	// immediately on SIGHUP.
	File string `yaml:"file"`
	// Level is the audit level. Metadata records who requested what, when, and the outcome, but no
	// bodies or headers. Default Metadata.
	Level string `yaml:"level"`
	// OnFailure controls what happens while events cannot be written. With block, requests that may
	// change something get 503. With block-all, reads do too. With ignore, requests are served and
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
	return &message.FieldError{Field: field, Err: err}
}

func oneOf(value string, allowed ...string) error {
	if value == "" || slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("%q: want %s", value, strings.Join(allowed, ", "))
}
