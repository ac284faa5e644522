package setup

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// expandAliases replaces each alias below n with a copy of its value. Behind each merge key, it inserts copies
// of the fields that the key provides. An anchor precedes its aliases, so it is expanded before it is copied.
func (d *document) expandAliases(n node) {
	for i := range n.Content {
		child := n.item(i)
		if child.Kind != yaml.AliasNode {
			d.expandAliases(child)
			continue
		}
		value := node{child.Alias}.clone()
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
	provided := mergedFields(mergeSources(n.item(at + 1)))
	for i := 0; i < len(provided.Content); i += 2 {
		if key := provided.item(i).clone(); n.index(key.Value) < 0 {
			d.inherited[key] = true
			fields = append(fields, key.Node, provided.item(i+1).clone().Node)
		}
	}
	n.Content = slices.Insert(n.Content, at+2, fields...)
}

// withAliases returns a copy of the document that has the same values, and each of the former
// aliases and merge keys that does not change them.
func (d *document) withAliases() *document {
	w := aliasWriter{document: d, anchors: map[string]node{}}
	tree := w.write(node{d.tree})
	return &document{text: d.text, tree: tree.Node, root: tree.item(0)}
}

// aliasWriter copies a document's nodes in the order of the text.
type aliasWriter struct {
	*document
	anchors map[string]node // by name, the value that an alias would have at this point of the text
}

func (w *aliasWriter) write(n node) node {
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
			written.Content = append(written.Content, w.write(n.item(i)).Node)
		}
	}
	if wasAlias && n.Style != yaml.FlowStyle && len(n.Content) > 0 { // its line comment would move to the next value
		written.Content[0].HeadComment = joinComments(n.LineComment, written.Content[0].HeadComment)
		written.LineComment = ""
	}
	return node{&written}
}

func (w *aliasWriter) writeFields(n node) (content []*yaml.Node) {
	var provided node // by the merge key
	orphaned := ""    // the comments of a merge key that is written out
	for i := 0; i < len(n.Content); i += 2 {
		key := n.item(i)
		value := n.item(i + 1)
		switch {
		case strictyaml.IsMergeKey(key.Node):
			var written node
			if written, provided = w.writeMerge(n, value); written.Node == nil {
				orphaned = joinComments(key.HeadComment, key.LineComment, value.LineComment, key.FootComment)
				continue
			}
			plain := *key.Node
			plain.Tag = "" // package yaml would write !!merge
			plain.Style = 0
			content = append(content, &plain, written.Node)
		case w.inherited[key] && value.equal(provided.field(key.Value)):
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
func (w *aliasWriter) writeMerge(mapping, value node) (written, provided node) {
	written = node{&yaml.Node{Kind: yaml.SequenceNode, Style: value.Style}}
	var sources []node
	for _, source := range mergeSources(value) {
		name, wasAlias := w.aliases[source]
		if wasAlias {
			written.addNode(aliasInPlaceOf(source, name))
			source = w.anchors[name]
		} else if source != value {
			return node{}, node{} // fields in a list could redefine the anchors of the other items
		}
		if source.Node == nil || source.Kind != yaml.MappingNode {
			return node{}, node{}
		}
		sources = append(sources, source)
	}
	provided = mergedFields(sources)
	for i := 0; i < len(provided.Content); i += 2 {
		if mapping.index(provided.item(i).Value) < 0 {
			return node{}, node{}
		}
	}
	switch {
	case value.Kind == yaml.SequenceNode:
		return written, provided
	case len(written.Content) == 1:
		return written.item(0), provided
	}
	return w.write(value), provided
}

func aliasInPlaceOf(value node, name string) node {
	alias := node{&yaml.Node{Kind: yaml.AliasNode, Value: name}}
	alias.copyComments(value)
	return alias
}

// mergeSources returns the mappings in the value of a merge key.
func mergeSources(value node) (sources []node) {
	if value.Kind != yaml.SequenceNode {
		return []node{value}
	}
	for i := range value.Content {
		sources = append(sources, value.item(i))
	}
	return sources
}

// mergedFields returns a mapping with the fields of all sources. The earlier source wins.
func mergedFields(sources []node) node {
	all := node{&yaml.Node{Kind: yaml.MappingNode}}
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
func (n node) mergeKey() int {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if strictyaml.IsMergeKey(n.Content[i]) {
			return i
		}
	}
	return -1
}

// withoutMergeKey returns a node's content without a merge key and its value.
func (n node) withoutMergeKey() []*yaml.Node {
	if at := n.mergeKey(); at >= 0 {
		return slices.Concat(n.Content[:at], n.Content[at+2:])
	}
	return n.Content
}

// equal reports whether other exists, and has the value of n.
func (n node) equal(other node) bool {
	return other.Node != nil && sameValue(n.clone().Node, other.clone().Node)
}

func (n node) copyComments(from node) {
	n.HeadComment = from.HeadComment
	n.LineComment = from.LineComment
	n.FootComment = from.FootComment
}
