package recording

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"filippo.io/age"
)

// What happens to a shell that cannot be recorded.
const (
	OnFailureBlock  = "block"
	OnFailureIgnore = "ignore"
)

// Config is where and how shells are recorded, for grants with record: true.
type Config struct {
	// Directory holds one file for each shell, and their index. It is created with mode 0700,
	// and belongs to one process. Required if a grant has record: true.
	Directory string `yaml:"directory"`

	// Input also records what is typed or piped in, passwords included. Default false.
	Input bool `yaml:"input"`

	// OnFailure is what happens to a shell that cannot be recorded: block refuses it (503) or
	// ends it; ignore lets it go on without a record. Default block.
	OnFailure string `yaml:"onFailure"`

	// MaxSessionBytes is how large one file may grow; more is a failure. Zero means 1073741824
	// (1 GiB).
	MaxSessionBytes int64 `yaml:"maxSessionBytes"`

	// MaxTotalBytes is how large all files may be together. The oldest finished ones are
	// removed to make room; no room is a failure. Zero means 107374182400 (100 GiB).
	MaxTotalBytes int64 `yaml:"maxTotalBytes"`

	// MaxAge is how long a recording is kept after its end, such as 2160h. Zero means until
	// maxTotalBytes removes it.
	MaxAge time.Duration `yaml:"maxAge"`

	// MinAge is how long a recording is kept in spite of maxTotalBytes, so that nobody can
	// displace it with a flood of output. Default 0s.
	MinAge time.Duration `yaml:"minAge"`

	// Recipients are public keys of age (age1…). Only their owners can read the files then;
	// the index stays readable. Default: files are not encrypted.
	Recipients []string `yaml:"recipients"`
}

const (
	defaultSessionBytes = 1 << 30
	defaultTotalBytes   = 100 << 30
	// leastBytes catches a limit that was meant in megabytes or gigabytes.
	leastBytes = 4096
)

// Validate reports all invalid fields, as a joined error. It does not look at the directory.
func (c Config) Validate() error {
	var errs []error
	problem := func(field, format string, values ...any) {
		errs = append(errs, fmt.Errorf(field+": "+format, values...))
	}
	if c.OnFailure != "" && c.OnFailure != OnFailureBlock && c.OnFailure != OnFailureIgnore {
		problem("onFailure", "%q: want %s or %s", c.OnFailure, OnFailureBlock, OnFailureIgnore)
	}
	size := func(field string, n int64) {
		if n != 0 && n < leastBytes {
			problem(field, "%d: want a number of bytes, at least %d", n, leastBytes)
		}
	}
	size("maxSessionBytes", c.MaxSessionBytes)
	size("maxTotalBytes", c.MaxTotalBytes)
	if c.MaxAge < 0 {
		problem("maxAge", "%v: must not be negative", c.MaxAge)
	}
	switch {
	case c.MinAge < 0:
		problem("minAge", "%v: must not be negative", c.MinAge)
	case c.MaxAge > 0 && c.MinAge > c.MaxAge:
		problem("minAge", "%v: must not be more than maxAge, %v", c.MinAge, c.MaxAge)
	}
	_, err := parseRecipients(c.Recipients)
	return errors.Join(append(errs, err)...)
}

// parseRecipients quotes no key in its errors: a secret one may have been pasted by mistake.
func parseRecipients(keys []string) ([]age.Recipient, error) {
	var all []age.Recipient
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		switch {
		case strings.Contains(key, "AGE-SECRET-KEY-"):
			return nil, fmt.Errorf("recipients[%d]: is a secret key, which must not be on this host: make a new one with age-keygen, and put its public key here, age1…", i)
		case err != nil:
			return nil, fmt.Errorf("recipients[%d]: is no public key of age: want what age-keygen -y prints, age1…", i)
		}
		all = append(all, parsed...)
	}
	if len(all) > 1 {
		if _, err := age.Encrypt(io.Discard, all...); err != nil {
			return nil, fmt.Errorf("recipients: %w", err)
		}
	}
	return all, nil
}

// settings are a configuration with its defaults, and the directory that it names.
type settings struct {
	Config
	recipients []age.Recipient
	directory  *directory // nil: there is none
	invalid    error      // why nothing can be recorded
}

var errNoDirectory = errors.New("recording.directory is not set")

// Limits returns MaxSessionBytes and MaxTotalBytes, or their defaults.
func (c Config) Limits() (session, total int64) {
	return cmp.Or(c.MaxSessionBytes, defaultSessionBytes), cmp.Or(c.MaxTotalBytes, defaultTotalBytes)
}

func newSettings(c Config) *settings {
	c.MaxSessionBytes, c.MaxTotalBytes = c.Limits()
	s := &settings{Config: c}
	if s.recipients, s.invalid = parseRecipients(c.Recipients); c.Directory == "" {
		s.invalid = errNoDirectory
	}
	return s
}

// blocks reports whether a shell needs its recording.
func (s *settings) blocks() bool { return s.OnFailure != OnFailureIgnore }
