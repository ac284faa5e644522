package setup

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// document is a YAML file that is edited without losing its comments. While it is edited, its aliases are
// written out, so a change to one node changes no other. Afterwards, an alias is restored if its value still
// equals its anchor's. Otherwise it stays written out.
type document struct {
	text []byte
	tree *yaml.Node
	root node

	aliases   map[node]string // for each value that was an alias, the name of its anchor
	inherited map[node]bool   // the keys that a merge key has provided
}

// parseDocument parses a text that holds one document besides empty ones.
func parseDocument(text []byte) (_ *document, err error) {
	d := &document{text: textfile.Clean(text), aliases: map[node]string{}, inherited: map[node]bool{}}
	if d.tree, err = strictyaml.Parse(d.text); err != nil {
		return nil, err
	}
	d.root = node{d.tree.Content[0]}
	lines := strings.Split(string(d.text), "\n")
	d.rescueComments(lines)
	d.root.walk(func(n node) { n.quotePlaceholder(lines) })
	d.expandAliases(d.root)
	return d, nil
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

// walk visits n, and then all nodes below it.
func (n node) walk(visit func(node)) {
	visit(n)
	for i := range n.Content {
		n.item(i).walk(visit)
	}
}

func (n node) setText(text string) {
	n.Value = text
	n.Tag = "!!str"
	n.Style = yaml.DoubleQuotedStyle
}

// put adds a field to a mapping, or replaces its value.
func (n node) put(key string, value node) {
	if i := n.index(key); i >= 0 {
		value.LineComment = n.Content[i+1].LineComment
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

// clone returns a deep copy. It drops comments, because they describe the original, and also anchors and merge keys.
func (n node) clone() node {
	c := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	for _, child := range n.withoutMergeKey() {
		c.Content = append(c.Content, node{child}.clone().Node)
	}
	return node{c}
}

// remove removes a mapping's field. The comment lines above and below it stay.
func (n node) remove(key string) {
	i := n.index(key)
	if i < 0 {
		return
	}
	name := n.item(i)
	n.Content = slices.Delete(n.Content, i, i+2)
	target := &n.FootComment
	if i < len(n.Content) {
		target = &n.item(i).HeadComment
	}
	*target = joinComments(name.HeadComment, name.FootComment, *target)
}

// removeItems calls removeItem for each unwanted index. The list may be missing.
func (n node) removeItems(key string, unwanted func(i int) bool) {
	list := n.field(key)
	if list.Node == nil {
		return
	}
	for i := range slices.Backward(list.Content) {
		if unwanted(i) {
			n.removeItem(key, i)
		}
	}
}

// removeItem removes an item from the list in a mapping's field. The comment lines above and below the item
// stay, because they may be a heading, or another item that is commented out. Comments inside the item are lost.
func (n node) removeItem(key string, i int) {
	list := n.field(key)
	item := list.item(i)
	target := &n.item(n.index(key)).HeadComment
	comments := []string{item.HeadComment}
	for _, field := range item.Content {
		comments = append(comments, field.FootComment)
	}
	list.Content = slices.Delete(list.Content, i, i+1)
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
	*target = joinComments(comments...)
}

func joinComments(comments ...string) string {
	return strings.Join(slices.DeleteFunc(comments, func(c string) bool { return c == "" }), "\n")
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
