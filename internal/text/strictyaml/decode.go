package strictyaml

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Bounds of a document.
const (
	// MaxSize is the size of the largest document, in bytes.
	MaxSize = 16 << 20

	maxDepth    = 64   // levels of lists and mappings
	maxProblems = 1000 // that are reported
)

// Decode decodes data, which must hold one YAML document, a mapping, into the
// struct that into points to. The error is nil or [Problems], sorted by line;
// everything without a problem is decoded nevertheless. The Document is never
// nil.
func Decode(data []byte, into any) (*Document, error) {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() || target.Elem().Kind() != reflect.Struct {
		return &Document{}, Problems{{Err: fmt.Errorf("strict: cannot decode into %T: want a pointer to a struct", into)}}
	}
	root, problem := parse(data)
	if problem != nil {
		return &Document{}, Problems{problem}
	}
	document := &Document{root: root}
	d := decoder{types: map[reflect.Type]*fields{}}
	d.value(root, target.Elem(), valueContext{})
	if d.omitted > 0 {
		d.problems = append(d.problems, &Problem{Line: d.firstOmitted.Line, Column: d.firstOmitted.Column,
			Err: fmt.Errorf("%d more problems are not shown", d.omitted)})
	}
	d.problems.Sort()
	return document, d.problems.OrNil()
}

// parse returns the one mapping that data holds.
func parse(data []byte) (*yaml.Node, *Problem) {
	if len(data) > MaxSize {
		return nil, &Problem{Err: errTooLarge}
	}
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var document, second yaml.Node
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF):
		return nil, &Problem{Line: 1, Column: 1, Err: errors.New("is empty")}
	case err != nil:
		return nil, syntaxProblem(data, err)
	}
	switch err := decoder.Decode(&second); {
	case err == nil:
		return nil, &Problem{Line: second.Line, Column: second.Column,
			Err: errors.New("a second document begins here: only one is allowed")}
	case !errors.Is(err, io.EOF):
		return nil, syntaxProblem(data, err)
	}
	if document.Kind != yaml.DocumentNode || len(document.Content) != 1 {
		return nil, &Problem{Line: 1, Column: 1, Err: errors.New("is empty")}
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, &Problem{Line: root.Line, Column: root.Column,
			Err: fmt.Errorf("want fields (name: value), found %s", describe(root, false))}
	}
	return root, nil
}

// Patterns for the errors of package yaml, which are plain text.
var (
	syntaxLine    = regexp.MustCompile(`^yaml: line (\d+): `)
	unknownAnchor = regexp.MustCompile(`^yaml: unknown anchor '(.*)' referenced`)
	// fromParser matches the errors of parserc.go. Many of the scanner's begin with the same words.
	fromParser = regexp.MustCompile(`^(did not find expected (key|node content|<|'[-,]')|found (duplicate %|incompatible YAML|undefined tag))`)
)

func syntaxProblem(data []byte, err error) *Problem {
	p := &Problem{Line: 1, Column: 1}
	text := err.Error()
	if m := unknownAnchor.FindStringSubmatch(text); m != nil {
		before, _, _ := bytes.Cut(data, []byte("*"+m[1]))
		p.Line += bytes.Count(before, []byte("\n"))
		p.Err = errAlias
		return p
	}
	if m := syntaxLine.FindStringSubmatch(text); m != nil {
		p.Line, _ = strconv.Atoi(m[1]) // an overflow would only misplace the message
		text = text[len(m[0]):]
		if fromParser.MatchString(text) {
			p.Line++ // yaml's parser, unlike its scanner, counts lines from 0
		}
		p.Line = min(p.Line, 1+bytes.Count(bytes.TrimSuffix(data, []byte("\n")), []byte("\n")))
	}
	text = strings.TrimPrefix(text, "yaml: ")
	if text == "did not find expected key" || text == "did not find expected '-' indicator" {
		p.Line = cmp.Or(firstFailingLine(data, err), p.Line)
	}
	line := lineOf(data, p.Line)
	indent := line[:len(line)-len(bytes.TrimLeft(line, " \t"))]
	if bytes.ContainsRune(indent, '\t') {
		text += ": the line is indented with a tab, but YAML requires spaces"
	}
	if bytes.HasPrefix(bytes.TrimSpace(line), []byte("```")) {
		text += ": the line is a code fence of Markdown: delete it"
	}
	if text == "did not find expected key" {
		text += ": is this line, or one before it, indented more or less than its neighbours?"
	}
	if text == "did not find expected alphabetic or numeric character" {
		text += `: put a value that begins with * or & in quotes, as in "*"`
	}
	p.Err = fmt.Errorf("is not valid YAML: %s", text)
	return p
}

// firstFailingLine returns the least number of lines of data that fail to parse with err, or 0 if that is unknown.
// Package yaml reports a misplaced line at the start of the enclosing mapping or list, which may be far above it.
func firstFailingLine(data []byte, err error) int {
	const maxSearched = 256 << 10 // bytes: the binary search parses them repeatedly
	if len(data) > maxSearched {
		return 0
	}
	lines := slices.Collect(bytes.Lines(data))
	count := sort.Search(len(lines)+1, func(n int) bool {
		got := yaml.Unmarshal(slices.Concat(lines[:n]...), new(yaml.Node))
		return got != nil && got.Error() == err.Error()
	})
	if count > len(lines) {
		return 0
	}
	return count
}

// lineOf returns a line of data, counted from 1, nil if there is none.
func lineOf(data []byte, number int) []byte {
	for line := range bytes.Lines(data) {
		number--
		if number == 0 {
			return line
		}
	}
	return nil
}
