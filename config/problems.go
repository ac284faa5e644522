package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Problems are all errors in a configuration, in the order of its file.
type Problems = strictyaml.Problems

// problems collects errors.
type problems strictyaml.Problems

// add records err, if not nil, as a problem of field, or as several problems if
// it is a joined error.
func (p *problems) add(field string, err error) {
	for _, err := range message.SplitErrors(err) {
		*p = append(*p, &strictyaml.Problem{Path: field, Err: err})
	}
}

// addFields is add for errors that may name a field within a section.
func (p *problems) addFields(section string, err error) {
	for _, err := range message.SplitErrors(err) {
		field, rest := splitField(err)
		if field == "" {
			p.add(section, err)
			continue
		}
		p.add(section+"."+field, rest)
	}
}

// splitField returns the field that an error is about, or "", and the error without the field's name.
func splitField(err error) (field string, rest error) {
	if e, ok := errors.AsType[*message.FieldError](err); ok {
		return e.Field, &trimmed{err, e.Err.Error()}
	}
	if e, ok := errors.AsType[*limit.FieldError](err); ok {
		return e.Field, &trimmed{err, e.Err.Error()}
	}
	if e, ok := errors.AsType[*auth.ConfigError](err); ok {
		return e.Field, &trimmed{err, e.Err.Error()}
	}
	return "", err
}

// trimmed is an error whose text leaves out what the Problem's file or path already says.
type trimmed struct {
	err  error
	text string
}

func (t *trimmed) Error() string { return t.text }
func (t *trimmed) Unwrap() error { return t.err }

// orNil returns p as an error.
func (p problems) orNil() error { return strictyaml.Problems(p).OrNil() }

// names are the names of one kind of object, each with the index of the first
// object that has it.
type names struct {
	kind  string
	index map[string]int
}

// wellFormed matches valid names. They are used in metric labels and in paths.
var wellFormed = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9][-a-zA-Z0-9_.@]*$`) })

const maxName = 253

// addNames records the names of a list's elements and what is wrong with them.
func (p *problems) addNames(kind, list string, all []string) names {
	n := names{kind: kind, index: make(map[string]int, len(all))}
	for i, name := range all {
		first, taken := n.index[name]
		field := fmt.Sprintf("%s[%d].name", list, i)
		switch {
		case name == "":
			p.add(field, errors.New("is missing"))
			continue
		case secret.Scrub(name) != name:
			p.add(field,
				errors.New("is a token, and names are shown in logs and metrics: choose a name, and replace the token"))
		case taken:
			p.add(field, fmt.Errorf("%q is already the name of %s[%d]: names must be unique", name, list, first))
			continue
		case len(name) > maxName || !wellFormed().MatchString(name):
			p.add(field, fmt.Errorf("%q: want letters, digits, -, _, . and @, beginning with a letter or digit, at most %d of them",
				shorten(name), maxName))
		}
		n.index[name] = i
	}
	return n
}

// addReference reports a reference that is missing, or whose target does not
// exist.
func (p *problems) addReference(field, name string, to names) {
	if name == "" {
		p.add(field, fmt.Errorf("is missing: want the name of a %s", to.kind))
		return
	}
	p.addDangling(field, name, to)
}

// addDangling reports a reference whose target does not exist.
func (p *problems) addDangling(field, name string, to names) {
	if _, ok := to.index[name]; ok || name == "" {
		return
	}
	err := fmt.Errorf("there is no %s %q", to.kind, shorten(name))
	if near := nearest(name, to); near != "" {
		err = fmt.Errorf("%w: did you mean %s?", err, near)
	}
	p.add(field, err)
}

// nearest returns the most similar name to a misspelt one. It does not search
// very long lists.
func nearest(name string, in names) string {
	const many = 1000
	if len(in.index) > many {
		return ""
	}
	candidates := make([]string, 0, len(in.index))
	for candidate := range in.index {
		candidates = append(candidates, candidate)
	}
	slices.Sort(candidates)
	return strictyaml.SuggestSpelling(name, candidates)
}

// shorten bounds a value that an error quotes.
func shorten(s string) string { return message.Cut(s, 64) }

func oneOf(value string, allowed ...string) error {
	switch {
	case slices.Contains(allowed, value):
		return nil
	case value == "":
		return errors.New("is missing: want " + strings.Join(allowed, ", "))
	}
	return fmt.Errorf("%q: want %s", shorten(value), strings.Join(allowed, ", "))
}
