package strictyaml

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Document is a decoded YAML document, used to find the position of a field.
type Document struct {
	root *yaml.Node // a mapping; nil for a document that has none
}

// Position returns the line and column, from 1, of the field at path, or of its
// closest parent in the document. Both are 0 for a document without fields.
func (d *Document) Position(path string) (line, column int) {
	if d == nil || d.root == nil {
		return 0, 0
	}
	node := d.root
	line = node.Line
	column = node.Column
	for path != "" {
		var key string
		var index int
		key, index, path = nextStep(path)
		at, value := child(node, key, index)
		if at == nil {
			break
		}
		node = value
		line = at.Line
		column = at.Column
	}
	return line, column
}

// Has reports whether the document contains the field at path.
func (d *Document) Has(path string) bool { return d.find(path) != nil }

// Text returns the scalar at path as it is written, without quotes; "" if there is none.
func (d *Document) Text(path string) string {
	if node := d.find(path); node != nil {
		return node.Value
	}
	return ""
}

func (d *Document) find(path string) *yaml.Node {
	if d == nil {
		return nil
	}
	node := d.root
	for node != nil && path != "" {
		var key string
		var index int
		key, index, path = nextStep(path)
		_, node = child(node, key, index)
	}
	return node
}

// child returns the key node and the value node of a child of n. For a list element, both are the element.
// Both are nil if there is no such child.
func child(n *yaml.Node, key string, index int) (at, value *yaml.Node) {
	switch {
	case n.Kind == yaml.MappingNode && index < 0:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				return n.Content[i], n.Content[i+1]
			}
		}
	case n.Kind == yaml.SequenceNode && index >= 0 && index < len(n.Content):
		return n.Content[index], n.Content[index]
	}
	return nil, nil
}

// nextStep splits the first step off a path: a key, with an index of -1, or an
// index. A key that is not made of letters, digits, - and _ is written in
// brackets and quotes, see [pathKey].
func nextStep(path string) (key string, index int, rest string) {
	path = strings.TrimPrefix(path, ".")
	if inner, ok := strings.CutPrefix(path, "["); ok {
		if quoted, err := strconv.QuotedPrefix(inner); err == nil {
			key, _ = strconv.Unquote(quoted) // what QuotedPrefix returned can be unquoted
			return key, -1, strings.TrimPrefix(inner[len(quoted):], "]")
		}
		number, rest, _ := strings.Cut(inner, "]")
		if n, err := strconv.Atoi(number); err == nil && n >= 0 {
			return "", n, rest
		}
		return "", -1, ""
	}
	if end := strings.IndexAny(path, ".["); end >= 0 {
		return path[:end], -1, path[end:]
	}
	return path, -1, ""
}

// pathKey formats a key as a step of a path, including its separator. first is true for the first step.
func pathKey(key string, first bool) string {
	key = message.Cut(key, maxQuoted)
	switch {
	case !plainKey(key):
		return "[" + strconv.Quote(key) + "]"
	case first:
		return key
	}
	return "." + key
}

func plainKey(key string) bool {
	for i := range len(key) {
		c := key[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return key != ""
}
