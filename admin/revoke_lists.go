package admin

import "strings"

// Lines is a list of names. Its JSON form is one string with a name on each line, as v0.15.0 sends and expects it.
type Lines []string

// MarshalText implements [encoding.TextMarshaler].
func (l Lines) MarshalText() ([]byte, error) { return []byte(strings.Join(l, "\n")), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (l *Lines) UnmarshalText(text []byte) error {
	*l = strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	return nil
}

// Omission is a former credential of a removed client, and the client that matches it now.
type Omission struct {
	Credential string // it contains no space
	Client     string
}

// Omissions are encoded as [Lines], each with a credential, a space and a client.
type Omissions []Omission

// MarshalText implements [encoding.TextMarshaler].
func (all Omissions) MarshalText() ([]byte, error) {
	var lines Lines
	for _, o := range all {
		lines = append(lines, o.Credential+" "+o.Client)
	}
	return lines.MarshalText()
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (all *Omissions) UnmarshalText(text []byte) error {
	var lines Lines
	err := lines.UnmarshalText(text)
	*all = nil
	for _, line := range lines {
		credential, client, _ := strings.Cut(line, " ")
		*all = append(*all, Omission{Credential: credential, Client: client})
	}
	return err
}
