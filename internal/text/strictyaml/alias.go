package strictyaml

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// maxAliased is how many keys and values all aliases of a document may stand for. Their text may have [MaxSize].
const maxAliased = 1_000_000

var errTooManyAliases = fmt.Errorf("the aliases up to here stand for more than %d keys and values, or %d MiB of text: "+
	"repeat less, for example with one policy for many clients", maxAliased, MaxSize>>20)

// size measures a node as if its aliases were written out.
type size struct{ nodes, bytes int }

func (s *size) add(other size) {
	s.nodes += other.nodes
	s.bytes += other.bytes
}

// expansion resolves the aliases and merge keys of a document. Aliases share the content of their anchor,
// so the work and the memory depend only on the length of the text and on the merged keys.
type expansion struct {
	anchors map[*yaml.Node]expanded // those whose end has been reached
	aliased size
	merged  int // the keys and values that merges have copied, which nested ones multiply without any alias
}

// expanded is a node without aliases and merge keys.
type expanded struct {
	node *yaml.Node
	size size
}

// expand returns n without aliases and merge keys. It does not change n. The result must not be changed either.
func expand(n *yaml.Node) (*yaml.Node, *Problem) {
	e := expansion{anchors: map[*yaml.Node]expanded{}}
	result, problem := e.node(n)
	return result.node, problem
}

func (e *expansion) node(n *yaml.Node) (expanded, *Problem) {
	if n.Kind == yaml.AliasNode {
		return e.alias(n)
	}
	result := expanded{n, size{1, len(n.Value)}}
	for i, written := range n.Content {
		child, problem := e.node(written)
		if problem != nil {
			return result, problem
		}
		result.size.add(child.size)
		if child.node == written {
			continue
		}
		if result.node == n {
			result.node = withContent(n, slices.Clone(n.Content))
		}
		result.node.Content[i] = child.node
	}
	if n.Kind == yaml.MappingNode {
		var problem *Problem
		if result.node, problem = e.merge(result.node); problem != nil {
			return result, problem
		}
	}
	if n.Anchor != "" {
		e.anchors[n] = result
	}
	return result, nil
}

// alias returns the anchor's value, at the position of the alias. Its content keeps the positions at the anchor.
func (e *expansion) alias(n *yaml.Node) (expanded, *Problem) {
	anchor, ended := e.anchors[n.Alias]
	if !ended {
		return anchor, problemAt(n, fmt.Errorf("the alias *%s is inside its own anchor, which begins in line %d: "+
			"remove it, since a value cannot contain itself", message.Cut(n.Value, maxQuoted), n.Alias.Line))
	}
	e.aliased.add(anchor.size)
	if e.aliased.nodes > maxAliased || e.aliased.bytes > MaxSize {
		return anchor, problemAt(n, errTooManyAliases)
	}
	value := *anchor.node
	value.Line = n.Line
	value.Column = n.Column
	return expanded{&value, anchor.size}, nil
}

// IsMergeKey reports whether a mapping's key is <<, without quotes.
func IsMergeKey(key *yaml.Node) bool { return key.Tag == mergeTag && key.Value == "<<" }

// merge replaces the merge key of a mapping with the fields that it provides. As https://yaml.org/type/merge.html
// specifies, the mapping's own fields win, and then those of the earlier merged mapping.
func (e *expansion) merge(n *yaml.Node) (*yaml.Node, *Problem) {
	at := -1
	for i := 0; i < len(n.Content); i += 2 {
		if !IsMergeKey(n.Content[i]) {
			continue
		}
		if at >= 0 { // parsers disagree about which one wins
			return nil, problemAt(n.Content[i], fmt.Errorf("<< is a duplicate of line %d: "+
				"merge several anchors with <<: [*first, *second]", n.Content[at].Line))
		}
		at = i
	}
	if at < 0 {
		return n, nil
	}
	sources, problem := mergedMappings(n.Content[at+1])
	if problem != nil {
		return nil, problem
	}
	own := slices.Concat(n.Content[:at], n.Content[at+2:])
	var content []*yaml.Node
	owner := map[string]int{} // by key, the index of the mapping that provides it
	for index, source := range append([]*yaml.Node{withContent(n, own)}, sources...) {
		for i := 0; i < len(source.Content); i += 2 {
			key := source.Content[i]
			// A key that one mapping repeats is kept, for the decoder to report.
			if first, taken := owner[key.Value]; !taken || first == index {
				owner[key.Value] = index
				content = append(content, key, source.Content[i+1])
			}
		}
	}
	if e.merged += len(content) - len(own); e.merged > maxAliased {
		return nil, problemAt(n.Content[at], errTooManyAliases)
	}
	return withContent(n, content), nil
}

// mergedMappings returns the mappings that the value of a merge key names.
func mergedMappings(value *yaml.Node) ([]*yaml.Node, *Problem) {
	sources := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode && !hasTag(value) {
		sources = value.Content
	}
	for _, source := range sources {
		if hasTag(source) {
			return nil, problemAt(source, errTag)
		}
		if source.Kind != yaml.MappingNode {
			return nil, problemAt(source, errors.New("<< merges only fields (name: value), found "+describe(source, true)+
				": write <<: *name or <<: [*first, *second], with the anchors of such fields"))
		}
	}
	return sources, nil
}

func withContent(n *yaml.Node, content []*yaml.Node) *yaml.Node {
	other := *n
	other.Content = content
	return &other
}
