package recording

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"filippo.io/age"

	textmessage "github.com/kuberelay/kuberelay/internal/text/message"
)

// The values of [Config.OnFailure], which says what happens to an exec session that cannot be recorded.
const (
	OnFailureBlock  = "block"
	OnFailureIgnore = "ignore"
)

// Config configures the recording of exec and attach sessions, for grants with record: true.
type Config struct {
	// Directory is the directory for the recordings (one file per session) and their index. It is
	// created with mode 0700, and cannot be shared between processes. Required if a grant has
	// record: true.
	Directory string `yaml:"directory"`

	// Input records typed and piped input as well as output. That includes passwords. Default
	// false.
	Input bool `yaml:"input"`

	// OnFailure controls what happens when a session cannot be recorded. With block, the session is
	// rejected (503) or ended. With ignore, it continues unrecorded. Default block.
	OnFailure string `yaml:"onFailure"`

	// MaxSessionBytes is the maximum size of one recording. Beyond that size, OnFailure applies.
	// Zero means 1073741824 (1 GiB).
	MaxSessionBytes int64 `yaml:"maxSessionBytes"`

	// MaxTotalBytes is the maximum total size of all recordings. The oldest finished recordings are
	// deleted to make room. If that is not enough, OnFailure applies. Zero means 107374182400 (100
	// GiB).
	MaxTotalBytes int64 `yaml:"maxTotalBytes"`

	// MaxAge is how long to keep a recording after its session ends, such as 2160h. Zero keeps it
	// until MaxTotalBytes is reached.
	MaxAge time.Duration `yaml:"maxAge"`

	// MinAge is how long to keep a recording even if MaxTotalBytes is reached, so that nobody can
	// force its deletion by generating a lot of output. Default 0s.
	MinAge time.Duration `yaml:"minAge"`

	// Recipients lists the age public keys (age1…) to encrypt recordings for. Reading a recording
	// then requires one of the private keys. The index is not encrypted. Default: no encryption.
	Recipients []string `yaml:"recipients"`
}

const (
	defaultSessionBytes = 1 << 30
	defaultTotalBytes   = 100 << 30
	// minLimitBytes catches a limit that was meant in megabytes or gigabytes.
	minLimitBytes = 4096
)

// Validate reports all invalid fields, as a joined error. It does not look at the directory.
func (c Config) Validate() error {
	var errs []error
	problem := func(field, format string, values ...any) {
		errs = append(errs, textmessage.FieldErrorf(field, format, values...))
	}
	if c.OnFailure != "" && c.OnFailure != OnFailureBlock && c.OnFailure != OnFailureIgnore {
		problem("onFailure", "%q: want %s or %s", c.OnFailure, OnFailureBlock, OnFailureIgnore)
	}
	size := func(field string, n int64) {
		if n != 0 && n < minLimitBytes {
			problem(field, "%d: want a number of bytes, at least %d", n, minLimitBytes)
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

// parseRecipients parses age public keys, X25519 or post-quantum. Its errors quote no key, because a secret
// key may have been pasted by mistake.
func parseRecipients(keys []string) ([]age.Recipient, error) {
	var all []age.Recipient
	for i, key := range keys {
		field := fmt.Sprintf("recipients[%d]", i)
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		switch {
		case strings.Contains(key, "AGE-SECRET-KEY-"):
			return nil, textmessage.FieldErrorf(field, "is a secret key, which must not be on this host: make a new one with age-keygen, and put its public key here, age1…")
		case err != nil:
			return nil, textmessage.FieldErrorf(field, "is no public key of age: want what age-keygen -y prints, age1…")
		}
		all = append(all, parsed...)
	}
	if len(all) > 1 {
		if _, err := age.Encrypt(io.Discard, all...); err != nil {
			return nil, &textmessage.FieldError{Field: "recipients", Err: err}
		}
	}
	return all, nil
}

// settings are a configuration with its defaults, and the directory that it names.
type settings struct {
	Config
	recipients []age.Recipient
	directory  *directory // nil if none is configured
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
	s.recipients, s.invalid = parseRecipients(c.Recipients)
	if c.Directory == "" {
		s.invalid = errNoDirectory
	}
	return s
}

// blocks reports whether a session that cannot be recorded is refused or ended.
func (s *settings) blocks() bool { return s.OnFailure != OnFailureIgnore }
