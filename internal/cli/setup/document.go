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
	d.root.fixEmptyLists()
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

// fixEmptyLists moves a key's line comment to its value, if the value is an empty list. Package yaml would
// otherwise write the comment between the two, and the [] at the start of the next line.
func (n node) fixEmptyLists() {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && child.Kind == yaml.SequenceNode && len(child.Content) == 0 {
			key := n.Content[i-1]
			child.LineComment = key.LineComment + child.LineComment
			key.LineComment = ""
		}
		node{child}.fixEmptyLists()
	}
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

func (n node) setText(text string) {
	n.Value = text
	n.Tag = "!!str"
	n.Style = yaml.DoubleQuotedStyle
}

// put adds a field to a mapping, or replaces its value.
func (n node) put(key string, value node) {
	if i := n.index(key); i >= 0 {
		n.Content[i+1] = value.Node
		return
	}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value.Node)
}

// set is like put, but takes the value as YAML text.
func (n node) set(key, value string) { n.put(key, literal(value)) }

// list returns the list under key, for appending. A missing or empty list becomes a block-style list.
func (n node) list(key string) node {
	if n.index(key) < 0 {
		n.set(key, "[]")
	}
	list := n.field(key)
	name := n.item(n.index(key))
	if len(list.Content) == 0 {
		list.Kind = yaml.SequenceNode
		list.Tag = ""
		list.Value = ""
		list.Style = 0
		name.LineComment += list.LineComment
		list.LineComment = ""
	}
	return list
}

// add appends a value in YAML to a list.
func (n node) add(value string) { n.addNode(literal(value)) }

func (n node) addNode(value node) { n.Content = append(n.Content, value.Node) }

// clone returns a deep copy. It drops comments, because they describe the original.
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

// removeKeepingComments removes an item from the list in a mapping's field. The comment lines above and
// below the item stay, because they may be a heading, or another item that is commented out.
func (n node) removeKeepingComments(key string, i int) {
	list := n.field(key)
	item := list.item(i)
	target := &n.item(n.index(key)).HeadComment
	comments := []string{item.HeadComment}
	for _, field := range item.Content {
		comments = append(comments, field.FootComment)
	}
	list.removeItems(func(j int) bool { return j == i })
	switch {
	case i < len(list.Content):
		target = &list.item(i).HeadComment
	case i > 0:
		last := list.item(i - 1)
		target = &last.FootComment
		if last.Style != yaml.FlowStyle {
			target = &last.item(len(last.Content) - 2).FootComment // package yaml keeps it at the last key
		}
	}
	comments = append(comments, item.FootComment, *target)
	*target = strings.Join(slices.DeleteFunc(comments, func(c string) bool { return c == "" }), "\n")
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
