// Package secret has a string type that is never printed.
package secret

import (
	"crypto/subtle"
	"fmt"
	"io"
	"log/slog"

	"go.uber.org/zap/zapcore"
)

// Redacted is what every [String] prints.
const Redacted = "[redacted]"

// String is a string that is never printed: every fmt verb, JSON, YAML, text,
// slog and zap show [Redacted], whether it is empty or not. Only
// [String.Reveal] returns the text. The zero value is the empty string.
type String struct {
	// A pointer, because fmt prints the unexported fields of an enclosing struct
	// without calling their methods: it then shows an address.
	value *string
}

// New returns s as a secret.
func New(s string) String {
	if s == "" {
		return String{}
	}
	return String{value: &s}
}

// Reveal returns the text itself. It should have very few callers.
func (s String) Reveal() string {
	if s.value == nil {
		return ""
	}
	return *s.value
}

// IsEmpty reports whether the text is empty.
func (s String) IsEmpty() bool { return s.value == nil }

// Equal compares in a time that depends only on the lengths.
func (s String) Equal(other String) bool {
	return subtle.ConstantTimeCompare([]byte(s.Reveal()), []byte(other.Reveal())) == 1
}

// String returns "[redacted]".
func (s String) String() string { return Redacted }

// GoString returns "[redacted]".
func (s String) GoString() string { return Redacted }

// Format writes "[redacted]" for every verb and flag.
func (s String) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, Redacted) }

// MarshalJSON returns "[redacted]".
func (s String) MarshalJSON() ([]byte, error) { return []byte(`"` + Redacted + `"`), nil }

// MarshalText returns "[redacted]".
func (s String) MarshalText() ([]byte, error) { return []byte(Redacted), nil }

// MarshalYAML returns "[redacted]".
func (s String) MarshalYAML() (any, error) { return Redacted, nil }

// LogValue returns "[redacted]" to log/slog.
func (s String) LogValue() slog.Value { return slog.StringValue(Redacted) }

// MarshalLogObject shows "[redacted]" to zap.
func (s String) MarshalLogObject(enc zapcore.ObjectEncoder) error {
	enc.AddString("secret", Redacted)
	return nil
}
