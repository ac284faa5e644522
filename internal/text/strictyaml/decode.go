package strictyaml

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Bounds of a document.
const (
	// MaxSize is the size of the largest document, in bytes.
	MaxSize = int(bounded.Document)

	maxDepth    = 64   // levels of lists and mappings
	maxProblems = 1000 // that are reported
)

// Decode decodes data, which must hold one YAML document besides empty ones, a mapping, into the
// struct that into points to. The error is nil or [Problems], sorted by line;
// everything without a problem is decoded nevertheless. The Document is never
// nil.
func Decode(data []byte, into any) (*Document, error) { return DecodeWithList(data, into, "") }

// DecodeWithList is like [Decode], but the document may also be a list. That list is the value of the named field.
func DecodeWithList(data []byte, into any, field string) (*Document, error) {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() || target.Elem().Kind() != reflect.Struct {
		return &Document{}, Problems{{Err: fmt.Errorf("strict: cannot decode into %T: want a pointer to a struct", into)}}
	}
	_, root, problem := parse(data)
	if problem != nil {
		return &Document{}, Problems{problem}
	}
	if root.Kind == yaml.SequenceNode && field != "" {
		key := &yaml.Node{Kind: yaml.ScalarNode, Value: field, Line: root.Line, Column: root.Column}
		root = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{key, root}, Line: root.Line, Column: root.Column}
	}
	if root.Kind != yaml.MappingNode {
		return &Document{}, Problems{problemAt(root, fmt.Errorf("want fields (name: value), found %s", describe(root, false)))}
	}
	document := &Document{root: root}
	d := decoder{types: map[reflect.Type]*fields{}}
	d.value(root, target.Elem(), valueContext{})
	if d.omitted > 0 {
		d.problems = append(d.problems, problemAt(d.firstOmitted, fmt.Errorf("%d more problems are not shown", d.omitted)))
	}
	d.problems.Sort()
	return document, d.problems.OrNil()
}

// Unmarshal is [yaml.Unmarshal] for the document that [Decode] reads. It is not strict, so that it can
// read some fields of a file that has problems elsewhere.
func Unmarshal(data []byte, into any) error {
	document, err := nextDocument(yaml.NewDecoder(bytes.NewReader(data)))
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return syntaxProblem(data, err)
	}
	// Package yaml allows fewer aliases than Decode, but follows only those in the fields that it reads.
	if root, problem := expand(document.Content[0]); problem == nil {
		return root.Decode(into)
	}
	return document.Decode(into)
}

// Parse returns the node of the document that [Decode] reads, with its aliases and merge keys
// as they are written. These are valid, and within the bounds. The error is a [Problem].
func Parse(data []byte) (*yaml.Node, error) {
	document, _, problem := parse(data)
	if problem != nil {
		return nil, problem
	}
	return document, nil
}

// parse returns the one document of data that is not empty, and its value without aliases and merge keys.
func parse(data []byte) (document, root *yaml.Node, _ *Problem) {
	if len(data) > MaxSize {
		return nil, nil, &Problem{Err: fmt.Errorf("is larger than %d MiB", MaxSize>>20)}
	}
	documents := yaml.NewDecoder(bytes.NewReader(data))
	document, err := nextDocument(documents)
	switch {
	case errors.Is(err, io.EOF):
		return nil, nil, &Problem{Line: 1, Column: 1, Err: errors.New("is empty")}
	case err != nil:
		return nil, nil, syntaxProblem(data, err)
	}
	switch second, err := nextDocument(documents); {
	case err == nil:
		return nil, nil, problemAt(second, errors.New("a second document begins here: only one is allowed"))
	case !errors.Is(err, io.EOF):
		return nil, nil, syntaxProblem(data, err)
	}
	root, problem := expand(document.Content[0])
	return document, root, problem
}

// nextDocument skips empty documents, such as a template leaves with a final ---. At the end, the error is [io.EOF].
func nextDocument(documents *yaml.Decoder) (*yaml.Node, error) {
	for {
		document := new(yaml.Node)
		if err := documents.Decode(document); err != nil {
			return nil, err
		}
		value := document.Content[0]
		empty := value.Tag == nullTag && !hasTag(value) && value.Anchor == ""
		if !empty {
			return document, nil
		}
	}
}

func problemAt(n *yaml.Node, err error) *Problem {
	return &Problem{Line: n.Line, Column: n.Column, Err: err}
}
