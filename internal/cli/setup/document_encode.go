package setup

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Package yaml does not write every document as it has read it. This file works around that.

// encode returns the document's text, after it has checked that the text has the document's values.
func (d *document) encode() ([]byte, error) {
	d.root.walk(node.fixFlowStyle)
	for _, simplify := range []func(node){func(node) {}, node.quoteLines, node.useBlockStyle} {
		d.root.walk(simplify)
		text, err := d.format()
		if err != nil {
			return nil, err
		}
		if d.hasValuesOf(text) {
			return d.withAllComments(text), nil
		}
	}
	return nil, errors.New("the YAML file cannot be rewritten with the same values, so nothing was changed: edit it yourself")
}

// format encodes the document, and restores the empty lines between its sections.
func (d *document) format() ([]byte, error) {
	var plain, spaced bytes.Buffer
	e := yaml.NewEncoder(&plain)
	e.SetIndent(2)
	e.CompactSeqIndent()
	if err := e.Encode(&d.tree); err != nil {
		return nil, err
	}
	for line := range strings.Lines(plain.String()) {
		key, _, _ := strings.Cut(line, ":")
		if d.root.field(key).Node != nil && (key == "gossip" || bytes.Contains(d.text, []byte("\n\n"+key+":"))) {
			spaced.WriteByte('\n')
		}
		spaced.WriteString(line)
	}
	return spaced.Bytes(), nil
}

func (d *document) hasValuesOf(text []byte) bool {
	var other yaml.Node
	return yaml.Unmarshal(text, &other) == nil && sameValue(&d.tree, &other)
}

func sameValue(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameValue)
}

// quoteLines puts a text of several lines in double quotes. In a block scalar, it can gain line breaks.
func (n node) quoteLines() {
	if strings.Contains(n.Value, "\n") || n.Style == yaml.FoldedStyle || n.Style == yaml.LiteralStyle {
		n.setText(n.Value)
	}
}

// useBlockStyle ends the flow style, in which a comment can be written at an invalid place.
func (n node) useBlockStyle() { n.Style &^= yaml.FlowStyle }

// quotePlaceholder turns an unquoted {host} or {address}, which was parsed as a mapping, into a text.
func (n node) quotePlaceholder(lines []string) {
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 || n.item(1).Tag != "!!null" || n.Line > len(lines) {
		return
	}
	text := "{" + n.item(0).Value + "}"
	if (text == "{host}" || text == "{address}") && strings.Contains(lines[n.Line-1], text) {
		n.Kind = yaml.ScalarNode
		n.Content = nil
		n.setText(text)
	}
}

// fixFlowStyle spells out the nulls of a mapping in braces, which would become empty strings. It also moves
// a key's line comment to a value in brackets or braces, which would start the next line without indentation.
func (n node) fixFlowStyle() {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		key := n.item(i)
		switch value := n.item(i + 1); {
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
func (d *document) comments() (lines []string) {
	node{&d.tree}.walk(func(n node) {
		for line := range strings.Lines(joinComments(n.HeadComment, n.LineComment, n.FootComment)) {
			lines = append(lines, strings.TrimSpace(line))
		}
	})
	return lines
}

// rescueComments puts the comments that the parser has dropped, as it does in brackets, above their section.
func (d *document) rescueComments(lines []string) {
	parsed := map[string]bool{}
	for _, comment := range d.comments() {
		parsed[comment] = true
	}
	for i := range lines {
		comment := d.droppedComment(lines, i, parsed)
		if comment == "" {
			continue
		}
		section := d.root
		for j := 0; j < len(d.root.Content) && d.root.item(j).Line <= i+1; j += 2 {
			section = d.root.item(j)
		}
		section.HeadComment = joinComments(section.HeadComment, comment)
	}
}

// droppedComment returns the comment in lines[i], unless it is among the parsed ones. A # begins a comment if
// the document has the same values without the rest of the line.
func (d *document) droppedComment(lines []string, i int, parsed map[string]bool) string {
	for at, c := range lines[i] {
		if c != '#' {
			continue
		}
		comment := strings.TrimSpace(lines[i][at:])
		if parsed[comment] {
			break
		}
		without := slices.Clone(lines)
		without[i] = lines[i][:at]
		if d.hasValuesOf([]byte(strings.Join(without, "\n"))) {
			return comment
		}
	}
	return ""
}

// withAllComments appends the comments for which the encoder has found no place.
func (d *document) withAllComments(text []byte) []byte {
	for _, comment := range d.comments() {
		if !bytes.Contains(text, []byte(comment)) {
			text = append(text, comment+"\n"...)
		}
	}
	return text
}
