package strictyaml

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

// Patterns for the errors of package yaml, which are plain text.
var (
	syntaxLine    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^yaml: line (\d+): `) })
	unknownAnchor = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^yaml: unknown anchor '(.*)' referenced`)
	})
	// fromParser matches the errors of parserc.go. Many of the scanner's begin with the same words.
	fromParser = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(did not find expected (key|node content|<|'[-,]')|found (duplicate %|incompatible YAML|undefined tag))`)
	})
)

func syntaxProblem(data []byte, err error) *Problem {
	p := &Problem{Line: 1, Column: 1}
	text := err.Error()
	if m := unknownAnchor().FindStringSubmatch(text); m != nil {
		before, _, _ := bytes.Cut(data, []byte("*"+m[1])) // it may be in a comment, or begin a longer name
		p.Line = cmp.Or(firstFailingLine(data, err), 1+bytes.Count(before, []byte("\n")))
		p.Err = errors.New("the alias (*name) has no anchor (&name) before it: " +
			"add the anchor, or put a value that begins with * in quotes")
		return p
	}
	if m := syntaxLine().FindStringSubmatch(text); m != nil {
		p.Line, _ = strconv.Atoi(m[1]) // an overflow would only misplace the message
		text = text[len(m[0]):]
		if fromParser().MatchString(text) {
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
		got := firstError(slices.Concat(lines[:n]...))
		return !errors.Is(got, io.EOF) && got.Error() == err.Error()
	})
	if count > len(lines) {
		return 0
	}
	return count
}

// firstError returns the syntax error in any document of data, or [io.EOF].
func firstError(data []byte) error {
	documents := yaml.NewDecoder(bytes.NewReader(data))
	for {
		if err := documents.Decode(new(yaml.Node)); err != nil {
			return err
		}
	}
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
