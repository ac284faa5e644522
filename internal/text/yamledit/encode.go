package yamledit

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Package yaml does not write every document as it has read it. This file works around that.

// Encode returns the document's text, after it has checked that the text has the document's values.
func (d *Document) Encode() ([]byte, error) {
	written := d.withAliases()
	written.Root.walk(Node.fixFlowStyle)
	for _, simplify := range []func(Node){func(Node) {}, Node.quoteLines, Node.useBlockStyle} {
		written.Root.walk(simplify)
		text, err := written.format()
		if err != nil {
			return nil, err
		}
		if written.hasValuesOf(text) {
			return d.withAllComments(text), nil
		}
	}
	return nil, errors.New("the YAML file cannot be rewritten with the same values, so nothing was changed: edit it yourself")
}

// format encodes the document, and restores the empty lines between its sections.
func (d *Document) format() ([]byte, error) {
	var plain, spaced bytes.Buffer
	e := yaml.NewEncoder(&plain)
	e.SetIndent(2)
	e.CompactSeqIndent()
	if err := e.Encode(d.tree); err != nil {
		return nil, err
	}
	for line := range strings.Lines(plain.String()) {
		key, _, _ := strings.Cut(line, ":")
		if d.Root.Field(key).Node != nil && (key == "gossip" || bytes.Contains(d.text, []byte("\n\n"+key+":"))) {
			spaced.WriteByte('\n')
		}
		spaced.WriteString(line)
	}
	return spaced.Bytes(), nil
}

func (d *Document) hasValuesOf(text []byte) bool {
	var other yaml.Node
	return yaml.Unmarshal(text, &other) == nil && sameValue(d.tree, &other)
}

func sameValue(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameValue)
}

// quoteLines puts a text of several lines in double quotes. In a block scalar, it can gain line breaks.
func (n Node) quoteLines() {
	if strings.Contains(n.Value, "\n") || n.Style == yaml.FoldedStyle || n.Style == yaml.LiteralStyle {
		n.SetText(n.Value)
	}
}

// useBlockStyle ends the flow style, in which a comment can be written at an invalid place.
func (n Node) useBlockStyle() { n.Style &^= yaml.FlowStyle }

// quotePlaceholder turns an unquoted {host} or {address}, which was parsed as a mapping, into a text.
func (n Node) quotePlaceholder(lines []string) {
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 || n.Item(1).Tag != "!!null" || n.Line > len(lines) {
		return
	}
	text := "{" + n.Item(0).Value + "}"
	if (text == "{host}" || text == "{address}") && strings.Contains(lines[n.Line-1], text) {
		n.Kind = yaml.ScalarNode
		n.Content = nil
		n.SetText(text)
	}
}

// fixFlowStyle spells out the nulls of a mapping in braces, which would become empty strings. It also moves
// a key's line comment to a value in brackets or braces, which would start the next line without indentation.
func (n Node) fixFlowStyle() {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		key := n.Item(i)
		switch value := n.Item(i + 1); {
		case value.Kind == yaml.ScalarNode:
			if n.Style == yaml.FlowStyle && value.Tag == "!!null" {
				value.Value = "null"
			}
		case value.Style == yaml.FlowStyle || len(value.Content) == 0:
			value.Style = yaml.FlowStyle
			value.LineComment = strings.TrimSpace(key.LineComment + " " + value.LineComment)
			key.LineComment = ""
		}
	}
}

// comments returns the lines of all comments that the document's nodes have.
func (d *Document) comments() (lines []string) {
	Node{d.tree}.walk(func(n Node) {
		for line := range strings.Lines(joinComments(n.HeadComment, n.LineComment, n.FootComment)) {
			lines = append(lines, strings.TrimSpace(line))
		}
	})
	return lines
}

// rescueComments puts the comments that the parser has dropped, as it does in brackets, above their section.
func (d *Document) rescueComments(lines []string) {
	parsed := map[string]bool{}
	for _, comment := range d.comments() {
		parsed[comment] = true
	}
	dropped := map[Node][]string{} // by section
	for i, comment := range commentsIn(lines) {
		if comment == "" || parsed[comment] {
			continue
		}
		section := d.Root
		for j := 0; j < len(d.Root.Content) && d.Root.Item(j).Line <= i+1; j += 2 {
			section = d.Root.Item(j)
		}
		dropped[section] = append(dropped[section], comment)
	}
	for section, comments := range dropped {
		section.HeadComment = joinComments(section.HeadComment, joinComments(comments...))
	}
}

// numberedHash matches a # as commentsIn has numbered it. U+E000 is a character for private use.
var numberedHash = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("#\uE000[0-9]+\uE000") })

// commentsIn returns the comment of each line of a document, or "". A # begins a comment unless it is a part
// of a value. To learn that for all of them at once, it parses a copy in which each # has a number.
func commentsIn(lines []string) []string {
	type position struct {
		line, column int
		numbered     string
	}
	var hashes []position
	var text bytes.Buffer
	for i, line := range lines {
		for column, c := range line {
			if c != '#' {
				text.WriteRune(c)
				continue
			}
			numbered := fmt.Sprintf("#\uE000%d\uE000", len(hashes))
			hashes = append(hashes, position{i, column, numbered})
			text.WriteString(numbered)
		}
		text.WriteByte('\n')
	}
	if len(hashes) == 0 {
		return nil
	}
	tree, err := strictyaml.Parse(text.Bytes())
	if err != nil { // the numbers can make a key too long
		return nil
	}
	inValue := map[string]bool{}
	Node{tree}.walk(func(n Node) {
		for _, numbered := range numberedHash().FindAllString(n.Value, -1) {
			inValue[numbered] = true
		}
	})
	comments := make([]string, len(lines))
	for _, at := range hashes {
		if comments[at.line] == "" && !inValue[at.numbered] {
			comments[at.line] = strings.TrimSpace(lines[at.line][at.column:])
		}
	}
	return comments
}

// withAllComments appends the comments for which the encoder has found no place.
func (d *Document) withAllComments(text []byte) []byte {
	written := map[string]bool{} // spares most comments a search of the whole text
	for line := range strings.Lines(string(text)) {
		for column, c := range line {
			if c == '#' {
				written[strings.TrimSpace(line[column:])] = true
			}
		}
	}
	for _, comment := range d.comments() {
		if !written[comment] && !bytes.Contains(text, []byte(comment)) {
			text = append(text, comment+"\n"...)
		}
	}
	return text
}
