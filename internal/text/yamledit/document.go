package yamledit

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Document is a YAML file that is edited without losing its comments. While it is edited, its aliases are
// written out, so a change to one node changes no other. Afterwards, an alias is restored if its value still
// equals its anchor's. Otherwise it stays written out.
type Document struct {
	// Root is the top-level value.
	Root Node

	text []byte
	tree *yaml.Node

	aliases   map[Node]string // for each value that was an alias, the name of its anchor
	inherited map[Node]bool   // the keys that a merge key has provided
}

// Parse parses a text that holds one document besides empty ones.
func Parse(text []byte) (_ *Document, err error) {
	d := &Document{text: textfile.Clean(text), aliases: map[Node]string{}, inherited: map[Node]bool{}}
	if d.tree, err = strictyaml.Parse(d.text); err != nil {
		return nil, err
	}
	d.Root = Node{d.tree.Content[0]}
	lines := strings.Split(string(d.text), "\n")
	d.rescueComments(lines)
	d.Root.walk(func(n Node) { n.quotePlaceholder(lines) })
	d.expandAliases(d.Root)
	return d, nil
}

// Node is a part of a document. The zero value stands for a missing field.
type Node struct{ *yaml.Node }

// index returns the position of a mapping's key among its content; -1 if it is missing.
func (n Node) index(key string) int {
	for i := 0; n.Node != nil && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// Field returns the value under a key of a mapping, or the zero Node. n may be the zero Node too.
func (n Node) Field(key string) Node {
	if i := n.index(key); i >= 0 {
		return Node{n.Content[i+1]}
	}
	return Node{}
}

// Item returns the item of a list at an index, which must exist.
func (n Node) Item(i int) Node { return Node{n.Content[i]} }

// walk visits n, and then all nodes below it.
func (n Node) walk(visit func(Node)) {
	visit(n)
	for i := range n.Content {
		n.Item(i).walk(visit)
	}
}

// SetText changes a scalar to a string in double quotes.
func (n Node) SetText(text string) {
	n.Value = text
	n.Tag = "!!str"
	n.Style = yaml.DoubleQuotedStyle
}

// Put adds a field to a mapping, or replaces its value.
func (n Node) Put(key string, value Node) {
	if i := n.index(key); i >= 0 {
		value.LineComment = n.Content[i+1].LineComment
		n.Content[i+1] = value.Node
		return
	}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value.Node)
}

// Set is like [Node.Put], but takes the value as YAML text.
func (n Node) Set(key, value string) { n.Put(key, Literal(value)) }

// List returns the list under key, for appending. A missing or empty list becomes a block-style list.
func (n Node) List(key string) Node {
	if n.index(key) < 0 {
		n.Set(key, "[]")
	}
	list := n.Field(key)
	name := n.Item(n.index(key))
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

// Add appends a value in YAML to a list.
func (n Node) Add(value string) { n.AddNode(Literal(value)) }

// AddNode appends a value to a list.
func (n Node) AddNode(value Node) { n.Content = append(n.Content, value.Node) }

// Clone returns a deep copy. It drops comments, because they describe the original, and also anchors and merge keys.
func (n Node) Clone() Node {
	c := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	children := n.withoutMergeKey()
	c.Content = slices.Grow(c.Content, len(children))
	for _, child := range children {
		c.Content = append(c.Content, Node{child}.Clone().Node)
	}
	return Node{c}
}

// Remove removes a mapping's field. The comment lines above and below it stay.
func (n Node) Remove(key string) {
	i := n.index(key)
	if i < 0 {
		return
	}
	name := n.Item(i)
	n.Content = slices.Delete(n.Content, i, i+2)
	target := &n.FootComment
	if i < len(n.Content) {
		target = &n.Item(i).HeadComment
	}
	*target = joinComments(name.HeadComment, name.FootComment, *target)
}

// RemoveItems calls [Node.RemoveItem] for each unwanted index. The list may be missing.
func (n Node) RemoveItems(key string, unwanted func(i int) bool) {
	list := n.Field(key)
	if list.Node == nil {
		return
	}
	for i := range slices.Backward(list.Content) {
		if unwanted(i) {
			n.RemoveItem(key, i)
		}
	}
}

// RemoveItem removes an item from the list in a mapping's field. The comment lines above and below the item
// stay, because they may be a heading, or another item that is commented out. Comments inside the item are lost.
func (n Node) RemoveItem(key string, i int) {
	list := n.Field(key)
	item := list.Item(i)
	target := &n.Item(n.index(key)).HeadComment
	comments := []string{item.HeadComment}
	for _, field := range item.Content {
		comments = append(comments, field.FootComment)
	}
	list.Content = slices.Delete(list.Content, i, i+1)
	switch {
	case i < len(list.Content):
		target = &list.Item(i).HeadComment
	case i > 0:
		last := list.Item(i - 1)
		target = &last.FootComment
		if last.Style != yaml.FlowStyle {
			target = &last.Item(len(last.Content) - 2).FootComment // package yaml keeps it at the last key
		}
	}
	comments = append(comments, item.FootComment, *target)
	*target = joinComments(comments...)
}

func joinComments(comments ...string) string {
	return strings.Join(slices.DeleteFunc(comments, func(c string) bool { return c == "" }), "\n")
}

// Literal parses YAML that the program itself has written. If that is invalid, the result is a
// null, so the caller has to validate the edited document.
func Literal(text string) Node {
	d, err := Parse([]byte(text))
	if err != nil {
		return Node{new(yaml.Node)}
	}
	return d.Root
}
