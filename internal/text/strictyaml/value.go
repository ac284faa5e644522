package strictyaml

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// decoder walks a document and a Go value side by side.
type decoder struct {
	types        map[reflect.Type]*fields
	path         []string // the steps to the current node, as printed
	problems     Problems
	omitted      int        // problems beyond maxProblems
	firstOmitted *yaml.Node // the node of the first omitted problem
}

// valueContext holds the properties that a value gets from its position in the document.
type valueContext struct {
	depth int
	// secret means that the value may be a secret: it is never quoted.
	secret bool
}

func (d *decoder) fail(n *yaml.Node, err error) {
	if len(d.problems) == maxProblems {
		d.omitted++
		if d.omitted == 1 {
			d.firstOmitted = n
		}
		return
	}
	d.problems = append(d.problems, &Problem{Line: n.Line, Column: n.Column, Path: strings.Join(d.path, ""), Err: err})
}

func (d *decoder) push(step string) { d.path = append(d.path, step) }
func (d *decoder) pop()             { d.path = d.path[:len(d.path)-1] }

var (
	textType     = reflect.TypeFor[encoding.TextUnmarshaler]()
	defaultsType = reflect.TypeFor[interface{ SetDefaults() }]()
)

// value decodes n into v, which is settable.
func (d *decoder) value(n *yaml.Node, v reflect.Value, p valueContext) {
	if hasTag(n) {
		d.fail(n, errTag)
		return
	}
	if p.depth > maxDepth {
		d.fail(n, fmt.Errorf("is nested deeper than %d levels", maxDepth))
		return
	}
	if n.Kind == yaml.ScalarNode && n.Tag == nullTag {
		d.fail(n, errors.New("has no value: set one, or remove the field"))
		return
	}
	t := v.Type()
	if v.Kind() == reflect.Pointer {
		fresh := reflect.New(t.Elem())
		setDefaults(fresh.Elem())
		d.value(n, fresh.Elem(), p)
		v.Set(fresh)
		return
	}
	switch {
	case isScalar(t):
		if n.Kind != yaml.ScalarNode {
			d.fail(n, fmt.Errorf("want %s, found %s", wanted(t), describe(n, false)))
		} else if n.Tag == intTag && t.Kind() == reflect.String && strings.HasSuffix(strings.Join(d.path, ""), ".address") {
			d.fail(n, fmt.Errorf("want HOST:PORT, found %s", describe(n, p.secret)))
		} else if err := setScalar(n, v, p.secret); err != nil {
			d.fail(n, err)
		}
	case t.Kind() == reflect.Struct:
		d.structure(n, v, p)
	case t.Kind() == reflect.Slice:
		d.list(n, v, p)
	case t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		d.mapping(n, v, p)
	default:
		d.fail(n, fmt.Errorf("cannot be configured: there is no YAML form for a %s", t))
	}
}

// Tags are refused because they change what a value means.
var errTag = errors.New("tags (!name) are not supported: write the value alone")

func hasTag(n *yaml.Node) bool { return n.Style&yaml.TaggedStyle != 0 }

func (d *decoder) structure(n *yaml.Node, v reflect.Value, p valueContext) {
	known := d.types[v.Type()]
	if known == nil {
		known = fieldsOf(v.Type())
		d.types[v.Type()] = known
	}
	if n.Kind != yaml.MappingNode {
		err := fmt.Errorf("want fields (name: value), found %s", describe(n, p.secret))
		if n.Kind == yaml.ScalarNode && len(known.list) > 0 {
			err = fmt.Errorf("%w: for example, {%s: …}", err, known.list[0].name)
		}
		d.fail(n, err)
		return
	}
	var seen keys
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		if !d.key(n, i, &seen) {
			continue
		}
		d.push(pathKey(key.Value, len(d.path) == 0))
		if index, ok := known.byName[key.Value]; ok {
			d.value(value, v.FieldByIndex(known.list[index].index), valueContext{p.depth + 1, mayBeSecret(key.Value)})
		} else {
			d.fail(key, unknownField(key.Value, known))
		}
		d.pop()
	}
}

// key reports whether the i-th node of a mapping is a valid key, and records
// the problem otherwise.
func (d *decoder) key(n *yaml.Node, i int, seen *keys) bool {
	key := n.Content[i]
	switch {
	case hasTag(key):
		d.fail(key, errTag)
	case key.Kind != yaml.ScalarNode:
		d.fail(key, errors.New("want the name of a field, found "+describe(key, false)))
	default:
		first := seen.add(n, i)
		if first == nil {
			return true
		}
		d.push(pathKey(key.Value, len(d.path) == 0))
		d.fail(key, fmt.Errorf("is a duplicate: see line %d", first.Line))
		d.pop()
	}
	return false
}

func (d *decoder) list(n *yaml.Node, v reflect.Value, p valueContext) {
	if n.Kind != yaml.SequenceNode {
		d.fail(n, fmt.Errorf("want %s, found %s", wanted(v.Type()), describe(n, p.secret)))
		return
	}
	list := reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content))
	for i, element := range n.Content {
		d.push("[" + strconv.Itoa(i) + "]")
		setDefaults(list.Index(i))
		d.value(element, list.Index(i), valueContext{p.depth + 1, p.secret})
		d.pop()
	}
	v.Set(list)
}

func (d *decoder) mapping(n *yaml.Node, v reflect.Value, p valueContext) {
	if n.Kind != yaml.MappingNode {
		form := "fields (name: value)"
		if v.Type().Elem().Kind() == reflect.Slice {
			form = "a list for each name ({name: [value], other: []})"
		}
		d.fail(n, fmt.Errorf("want %s, found %s", form, describe(n, p.secret)))
		return
	}
	t := v.Type()
	m := reflect.MakeMapWithSize(t, len(n.Content)/2)
	var seen keys
	for i := 0; i+1 < len(n.Content); i += 2 {
		if !d.key(n, i, &seen) {
			continue
		}
		name := n.Content[i].Value
		d.push(pathKey(name, len(d.path) == 0))
		element := reflect.New(t.Elem()).Elem()
		setDefaults(element)
		// Map values may be secrets, such as environment variables.
		d.value(n.Content[i+1], element, valueContext{p.depth + 1, true})
		m.SetMapIndex(reflect.ValueOf(name).Convert(t.Key()), element)
		d.pop()
	}
	v.Set(m)
}

// setDefaults calls v's method of that name, if it has one.
func setDefaults(v reflect.Value) {
	if v.CanAddr() && reflect.PointerTo(v.Type()).Implements(defaultsType) {
		v.Addr().Interface().(interface{ SetDefaults() }).SetDefaults()
	}
}

// keys finds duplicate keys in a mapping. In small mappings, the usual case, it compares with all previous
// keys.
type keys struct{ lines map[string]*yaml.Node }

const fewKeys = 16

// add returns the key that the i-th node of a mapping repeats, nil if none.
func (k *keys) add(n *yaml.Node, i int) *yaml.Node {
	key := n.Content[i]
	if len(n.Content) > 2*fewKeys {
		if k.lines == nil {
			k.lines = make(map[string]*yaml.Node, len(n.Content)/2)
		}
		if first := k.lines[key.Value]; first != nil {
			return first
		}
		k.lines[key.Value] = key
		return nil
	}
	for j := 0; j < i; j += 2 {
		if n.Content[j].Kind == yaml.ScalarNode && n.Content[j].Value == key.Value {
			return n.Content[j]
		}
	}
	return nil
}

// UnknownField is the error of a field that does not exist.
type UnknownField struct {
	// Meant is the field with the most similar name, empty if none is similar.
	Meant string

	known []string
}

func unknownField(name string, known *fields) error {
	names := known.names()
	return &UnknownField{cmp.Or(known.synonyms[name], SuggestSpelling(name, names)), names}
}

func (u *UnknownField) Error() string {
	if u.Meant != "" {
		return "unknown field: did you mean " + u.Meant + "?"
	}
	return "unknown field: the fields here are " + strings.Join(u.known, ", ")
}
