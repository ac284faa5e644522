package strictyaml

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// field is a struct field that a document can set.
type field struct {
	name  string
	index []int // for reflect.Value.FieldByIndex
}

// fields holds the settable fields of one struct type.
type fields struct {
	list   []field
	byName map[string]int // index into list

	// synonyms maps the word in a tag such as synonym:"upstreams" to its field. It is only used for suggestions.
	synonyms map[string]string
}

func (f *fields) add(name string, index []int) {
	f.byName[name] = len(f.list)
	f.list = append(f.list, field{name, index})
}

// names are the names of all fields, in the order of the struct.
func (f *fields) names() []string {
	names := make([]string, len(f.list))
	for i := range f.list {
		names[i] = f.list[i].name
	}
	return names
}

// fieldsOf returns the fields of a struct type. They include the fields of embedded structs, and the fields
// of nested structs that are tagged strict:"sibling".
func fieldsOf(t reflect.Type) *fields {
	f := &fields{byName: map[string]int{}, synonyms: map[string]string{}}
	f.collect(t, nil)
	return f
}

func (f *fields) collect(t reflect.Type, index []int) {
	for i := range t.NumField() {
		sf := t.Field(i)
		at := append(slices.Clip(index), i)
		name := Name(sf)
		if sf.Anonymous && sf.Type.Kind() == reflect.Struct {
			f.collect(sf.Type, at)
			continue
		}
		if name == "" || HasSiblingTag(sf) {
			continue
		}
		f.add(name, at)
		if synonym := sf.Tag.Get("synonym"); synonym != "" {
			f.synonyms[synonym] = name
		}
		if sf.Type.Kind() != reflect.Struct {
			continue
		}
		for j := range sf.Type.NumField() {
			if inner := sf.Type.Field(j); HasSiblingTag(inner) {
				f.add(Name(inner), append(slices.Clip(at), j))
			}
		}
	}
}

// Name returns a field's name in a document, empty for one that cannot be set.
func Name(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	if name == "-" || !f.IsExported() {
		return ""
	}
	return name
}

// HasSiblingTag reports whether a field is written next to the struct that contains it,
// instead of inside.
func HasSiblingTag(f reflect.StructField) bool { return f.Tag.Get("strict") == "sibling" }

// SuggestSpelling returns the most similar of names to a misspelt one, or "" if none is
// similar.
func SuggestSpelling(name string, names []string) string {
	best := ""
	bestDistance := max(1, len(name)/3)
	for _, candidate := range names {
		if strings.EqualFold(candidate, name) {
			return candidate
		}
		d := message.EditDistance(name, candidate, bestDistance)
		firstAtLimit := d == bestDistance && best == ""
		if d < bestDistance || firstAtLimit {
			best = candidate
			bestDistance = d
		}
	}
	return best
}
