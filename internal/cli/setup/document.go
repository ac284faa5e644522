package setup

import (
	"bytes"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is a YAML file that is edited without losing its comments.
type document struct {
	text []byte
	tree yaml.Node
	root node
}

// parseDocument parses a text that is known to hold a document.
func parseDocument(text []byte) (*document, error) {
	d := &document{text: bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))}
	if err := yaml.Unmarshal(d.text, &d.tree); err != nil {
		return nil, err
	}
	d.root = node{d.tree.Content[0]}
	return d, nil
}

// encode returns the document's text. Package yaml drops empty lines, so those between sections are
// restored.
func (d *document) encode() ([]byte, error) {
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

// node is a part of a document. The zero value stands for a missing field.
type node struct{ *yaml.Node }

// index returns the position of a mapping's key among its content; -1 if it is missing.
func (n node) index(key string) int {
	for i := 0; n.Node != nil && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

func (n node) field(key string) node {
	if i := n.index(key); i >= 0 {
		return node{n.Content[i+1]}
	}
	return node{}
}

func (n node) item(i int) node { return node{n.Content[i]} }

func (n node) setText(text string) { n.Value, n.Tag, n.Style = text, "!!str", yaml.DoubleQuotedStyle }

// put adds a field to a mapping, or replaces its value.
func (n node) put(key string, value node) {
	if i := n.index(key); i >= 0 {
		n.Content[i+1] = value.Node
		return
	}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value.Node)
}

// set is put for a value in YAML.
func (n node) set(key, value string) { n.put(key, literal(value)) }

// add appends a value in YAML to a list.
func (n node) add(value string) { n.addNode(literal(value)) }

func (n node) addNode(value node) { n.Content = append(n.Content, value.Node) }

// clone returns a deep copy without comments, which may not be true of the copy.
func (n node) clone() node {
	c := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	for i := range n.Content {
		c.Content = append(c.Content, n.item(i).clone().Node)
	}
	return node{c}
}

func (n node) remove(key string) {
	if i := n.index(key); i >= 0 {
		n.Content = slices.Delete(n.Content, i, i+2)
	}
}

// removeItems removes the items of a list whose index is unwanted. The list may be missing.
func (n node) removeItems(unwanted func(i int) bool) {
	if n.Node == nil {
		return
	}
	for i := range slices.Backward(n.Content) {
		if unwanted(i) {
			n.Content = slices.Delete(n.Content, i, i+1)
		}
	}
	if len(n.Content) == 0 && n.Kind == yaml.SequenceNode {
		n.Style = yaml.FlowStyle
	}
}

// literal parses YAML that this package has written. If it were invalid, the result would be a
// null, which the check of the edited configuration refuses.
func literal(text string) node {
	d, err := parseDocument([]byte(text))
	if err != nil {
		return node{new(yaml.Node)}
	}
	return d.root
}
