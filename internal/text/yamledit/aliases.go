package yamledit

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// expandAliases replaces each alias below n with a copy of its value. Behind each merge key, it inserts copies
// of the fields that the key provides. An anchor precedes its aliases, so it is expanded before it is copied.
func (d *Document) expandAliases(n Node) {
	for i := range n.Content {
		child := n.Item(i)
		if child.Kind != yaml.AliasNode {
			d.expandAliases(child)
			continue
		}
		value := Node{child.Alias}.Clone()
		value.copyComments(child)
		n.Content[i] = value.Node
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; !isKey { // package yaml cannot write an alias as a key
			d.aliases[value] = child.Value
		}
	}
	at := n.mergeKey()
	if at < 0 {
		return
	}
	var fields []*yaml.Node
	provided := mergedFields(mergeSources(n.Item(at + 1)))
	for i := 0; i < len(provided.Content); i += 2 {
		if key := provided.Item(i).Clone(); n.index(key.Value) < 0 {
			d.inherited[key] = true
			fields = append(fields, key.Node, provided.Item(i+1).Clone().Node)
		}
	}
	n.Content = slices.Insert(n.Content, at+2, fields...)
}

// withAliases returns a copy of the document that has the same values, and each of the former
// aliases and merge keys that does not change them.
func (d *Document) withAliases() *Document {
	w := aliasWriter{Document: d, anchors: map[string]Node{}}
	tree := w.write(Node{d.tree})
	return &Document{text: d.text, tree: tree.Node, Root: tree.Item(0)}
}

// aliasWriter copies a document's nodes in the order of the text.
type aliasWriter struct {
	*Document
	anchors map[string]Node // by name, the value that an alias would have at this point of the text
}

func (w *aliasWriter) write(n Node) Node {
	written := *n.Node
	written.Content = nil
	name, wasAlias := w.aliases[n]
	if wasAlias {
		anchor, defined := w.anchors[name]
		if n.equal(anchor) {
			return aliasInPlaceOf(n, name)
		}
		if !defined { // the anchor was removed, so its first alias takes it over
			written.Anchor = name
		}
	}
	if written.Anchor != "" {
		w.anchors[written.Anchor] = n
	}
	if n.Kind == yaml.MappingNode {
		written.Content = w.writeFields(n)
	} else {
		for i := range n.Content {
			written.Content = append(written.Content, w.write(n.Item(i)).Node)
		}
	}
	if wasAlias && n.Style != yaml.FlowStyle && len(n.Content) > 0 { // its line comment would move to the next value
		written.Content[0].HeadComment = joinComments(n.LineComment, written.Content[0].HeadComment)
		written.LineComment = ""
	}
	return Node{&written}
}

func (w *aliasWriter) writeFields(n Node) (content []*yaml.Node) {
	var provided Node // by the merge key
	orphaned := ""    // the comments of a merge key that is written out
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Item(i)
		value := n.Item(i + 1)
		switch {
		case strictyaml.IsMergeKey(key.Node):
			var written Node
			if written, provided = w.writeMerge(n, value); written.Node == nil {
				orphaned = joinComments(key.HeadComment, key.LineComment, value.LineComment, key.FootComment)
				continue
			}
			plain := *key.Node
			plain.Tag = "" // package yaml would write !!merge
			plain.Style = 0
			content = append(content, &plain, written.Node)
		case w.inherited[key] && value.equal(provided.Field(key.Value)):
			// The merge key still provides this field.
		default:
			written := w.write(key)
			written.HeadComment = joinComments(orphaned, written.HeadComment)
			orphaned = ""
			content = append(content, written.Node, w.write(value).Node)
		}
	}
	return content
}

// writeMerge returns the value of a mapping's merge key, and the fields that it now provides.
// Both are zero if an anchor was removed, or if the key would provide a field that the mapping lacks.
func (w *aliasWriter) writeMerge(mapping, value Node) (written, provided Node) {
	written = Node{&yaml.Node{Kind: yaml.SequenceNode, Style: value.Style}}
	var sources []Node
	for _, source := range mergeSources(value) {
		name, wasAlias := w.aliases[source]
		if wasAlias {
			written.AddNode(aliasInPlaceOf(source, name))
			source = w.anchors[name]
		} else if source != value {
			return Node{}, Node{} // fields in a list could redefine the anchors of the other items
		}
		if source.Node == nil || source.Kind != yaml.MappingNode {
			return Node{}, Node{}
		}
		sources = append(sources, source)
	}
	provided = mergedFields(sources)
	for i := 0; i < len(provided.Content); i += 2 {
		if mapping.index(provided.Item(i).Value) < 0 {
			return Node{}, Node{}
		}
	}
	switch {
	case value.Kind == yaml.SequenceNode:
		return written, provided
	case len(written.Content) == 1:
		return written.Item(0), provided
	}
	return w.write(value), provided
}

func aliasInPlaceOf(value Node, name string) Node {
	alias := Node{&yaml.Node{Kind: yaml.AliasNode, Value: name}}
	alias.copyComments(value)
	return alias
}

// mergeSources returns the mappings in the value of a merge key.
func mergeSources(value Node) (sources []Node) {
	if value.Kind != yaml.SequenceNode {
		return []Node{value}
	}
	for i := range value.Content {
		sources = append(sources, value.Item(i))
	}
	return sources
}

// mergedFields returns a mapping with the fields of all sources. The earlier source wins.
func mergedFields(sources []Node) Node {
	all := Node{&yaml.Node{Kind: yaml.MappingNode}}
	for _, source := range sources {
		for field := range slices.Chunk(source.withoutMergeKey(), 2) {
			if all.index(field[0].Value) < 0 {
				all.Content = append(all.Content, field...)
			}
		}
	}
	return all
}

// mergeKey returns the position of a mapping's merge key among its content; -1 if there is none.
func (n Node) mergeKey() int {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if strictyaml.IsMergeKey(n.Content[i]) {
			return i
		}
	}
	return -1
}

// withoutMergeKey returns a node's content without a merge key and its value.
func (n Node) withoutMergeKey() []*yaml.Node {
	if at := n.mergeKey(); at >= 0 {
		return slices.Concat(n.Content[:at], n.Content[at+2:])
	}
	return n.Content
}

// equal reports whether other exists, and has the value of n. It ignores merge keys, whose fields are written out.
func (n Node) equal(other Node) bool {
	if other.Node == nil || n.Kind != other.Kind || n.Value != other.Value {
		return false
	}
	return slices.EqualFunc(n.withoutMergeKey(), other.withoutMergeKey(), func(a, b *yaml.Node) bool { return Node{a}.equal(Node{b}) })
}

func (n Node) copyComments(from Node) {
	n.HeadComment = from.HeadComment
	n.LineComment = from.LineComment
	n.FootComment = from.FootComment
}
