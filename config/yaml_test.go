package config

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

// randomClients returns clients whose grants and limits often repeat, in whole or in part.
func randomClients(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	text := "\nclients:\n"
	for i := range 3 + random.IntN(6) {
		text += fmt.Sprintf("- name: user%d\n  match: [{uid: %d}]\n  grants:\n", i, 2000+i)
		text += "  - {cluster: prod, credential: prod-cert, policy: " + pick("debug", "everything") + pick("", ", record: true") + "}\n"
		text += pick("", "  - {cluster: staging, credential: eks, policy: everything}\n")
		text += pick("", "  limits: {maxWatches: 0}\n", "  limits: {maxWatches: 0, requestsPerSecond: 2}\n", "  limits: {burst: 7}\n")
	}
	return text
}

// aliaser rewrites some of the repeated values of a document as aliases and merge keys.
type aliaser struct {
	random  *rand.Rand
	earlier []anchorable
	used    map[string]int // how many aliases and merges it has written
}

// anchorable is a node of the rewritten document, and the node that it stands for.
type anchorable struct{ written, plain *yaml.Node }

func sameYAML(a, b *yaml.Node) bool {
	return a.Tag == b.Tag && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameYAML)
}

func fieldOf(mapping *yaml.Node, key string) *yaml.Node {
	for field := range slices.Chunk(mapping.Content, 2) {
		if field[0].Value == key {
			return field[1]
		}
	}
	return nil
}

func (a *aliaser) alias(to anchorable) *yaml.Node {
	to.written.Anchor = fmt.Sprintf("at%d-%d-%d", to.plain.Line, to.plain.Column, to.plain.Kind)
	return &yaml.Node{Kind: yaml.AliasNode, Value: to.written.Anchor}
}

func (a *aliaser) rewrite(n *yaml.Node) *yaml.Node {
	for _, other := range a.earlier {
		if sameYAML(n, other.plain) && a.random.IntN(2) == 0 {
			a.used["aliases"]++
			return a.alias(other)
		}
	}
	written := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	if n.Kind == yaml.MappingNode {
		written.Content = a.rewriteFields(n)
	} else {
		for _, item := range n.Content {
			written.Content = append(written.Content, a.rewrite(item))
		}
	}
	a.earlier = append(a.earlier, anchorable{written, n})
	return written
}

func (a *aliaser) rewriteFields(n *yaml.Node) (content []*yaml.Node) {
	merged := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	provided := new(yaml.Node) // fieldOf finds the first, which wins
	for _, other := range a.earlier {
		fits := other.plain.Kind == yaml.MappingNode
		for i := 0; fits && i < len(other.plain.Content); i += 2 {
			fits = fieldOf(n, other.plain.Content[i].Value) != nil
		}
		if fits && a.random.IntN(3) == 0 {
			merged.Content = append(merged.Content, a.alias(other))
			provided.Content = append(provided.Content, other.plain.Content...)
		}
	}
	for field := range slices.Chunk(n.Content, 2) {
		if value := fieldOf(provided, field[0].Value); value == nil || !sameYAML(value, field[1]) {
			content = append(content, &yaml.Node{Kind: yaml.ScalarNode, Value: field[0].Value}, a.rewrite(field[1]))
		}
	}
	switch len(merged.Content) {
	case 0:
		return content
	case 1:
		merged = merged.Content[0]
	}
	a.used["merges"]++
	return slices.Insert(content, 2*a.random.IntN(len(content)/2+1), &yaml.Node{Kind: yaml.ScalarNode, Value: "<<"}, merged)
}

func TestAliasesChangeNeitherAConfigurationNorItsHashes(t *testing.T) {
	example, err := os.ReadFile("testdata/example.yaml")
	if err != nil {
		t.Fatal(err)
	}
	load := func(text, host string) *Configuration {
		c, err := parseOnHost(t, text, host)
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		c.Host.Path = ""
		for i := range c.Clusters {
			c.Clusters[i].Connection = Connection{}
		}
		return c
	}
	const host = "{name: 10.0.0.1, address: 10.0.0.1}"
	const aliasedHost = "---\n---\n{name: &ip 10.0.0.1, address: *ip}\n---\n"
	used := map[string]int{}
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		plain := strings.Replace(string(example), "\nclients:\n", randomClients(random), 1) + "hostFile: /missing/host.yaml\n"
		var tree yaml.Node
		if err := yaml.Unmarshal([]byte(plain), &tree); err != nil {
			t.Fatal(err)
		}
		a := aliaser{random: random, used: used}
		encoded, err := yaml.Marshal(a.rewrite(tree.Content[0]))
		if err != nil {
			t.Fatal(err)
		}
		aliased := strings.Repeat("---\n", random.IntN(3)) + string(encoded) + strings.Repeat("---\n", random.IntN(3))
		want := load(plain, host)
		if !reflect.DeepEqual(want, load(aliased, aliasedHost)) {
			t.Fatalf("seed %d: this differs from its plain form:\n%s", seed, aliased)
		}
		peer := load(aliased, "{name: peer, address: 10.0.0.2}")
		if diff := cmp.Diff(want.SectionHashes(), peer.SectionHashes()); diff != "" || want.Hash() != peer.Hash() {
			t.Fatalf("seed %d: the hashes are %s and %s (-plain +aliased)\n%s", seed, want.Hash(), peer.Hash(), diff)
		}
	}
	if used["aliases"] < 1000 || used["merges"] < 200 {
		t.Errorf("the files had only %v", used)
	}
}
