package yamledit

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

const sharedGrants = `clients:
- name: ann
  grants: &all
  - &view {cluster: prod, policy: view}
- name: bob
  grants: *all # as ann
- name: carol
  grants: *all
- name: dave
  grants:
  - {<<: *view, policy: edit}
`

func TestAnEditKeepsTheAliasesThatStillHaveTheirValue(t *testing.T) {
	const plain = "\n  - {cluster: prod, policy: view}"
	grants := func(d *Document, client int) Node { return d.Root.Field("clients").Item(client).Field("grants") }
	for _, tc := range []struct {
		name     string
		edit     func(*Document)
		replaced []string // pairs of old and new text
	}{
		{"no change", func(*Document) {}, nil},
		{"a change at an alias", func(d *Document) { grants(d, 2).Item(0).Set("policy", "edit") },
			[]string{"grants: *all\n", "grants:\n  - {cluster: prod, policy: edit}\n"}},
		{"a change at the anchor", func(d *Document) { grants(d, 0).Item(0).Set("cluster", "dev") }, []string{
			"&view {cluster: prod", "&view {cluster: dev", " *all # as ann", "\n  # as ann" + plain, " *all", plain,
			"*view, ", "*view, cluster: prod, ",
		}},
		{"the same change everywhere", func(d *Document) {
			for client := range 4 {
				grants(d, client).Item(0).Set("cluster", "dev")
			}
		}, []string{"prod", "dev"}},
		{"the anchor is removed", func(d *Document) { d.Root.RemoveItem("clients", 0) }, []string{
			"- name: ann\n  grants: &all\n  - &view {cluster: prod, policy: view}\n", "",
			"*all # as ann", "&all\n  # as ann" + plain, "<<: *view", "cluster: prod",
		}},
		{"a merged field is removed", func(d *Document) { grants(d, 3).Item(0).Remove("cluster") }, []string{"<<: *view, ", ""}},
		{"a field is removed that hid a merged one", func(d *Document) { grants(d, 3).Item(0).Remove("policy") },
			[]string{"<<: *view, policy: edit", "cluster: prod"}},
		{"a merged mapping is copied", func(d *Document) { grants(d, 3).AddNode(grants(d, 3).Item(0).Clone()) },
			[]string{"edit}\n", "edit}\n  - {cluster: prod, policy: edit}\n"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d, err := Parse([]byte(sharedGrants))
			if err != nil {
				t.Fatal(err)
			}
			tc.edit(d)
			got, err := d.Encode()
			if diff := cmp.Diff(strings.NewReplacer(tc.replaced...).Replace(sharedGrants), string(got)); err != nil || diff != "" {
				t.Errorf("%v (-want +got)\n%s", err, diff)
			}
		})
	}
}

const manyAliases = `first: &a
  text: &text x
  list: &list
  - *text
  - &b {one: 1, two: *text}
same: *a
merged: &c
  own: 1
  <<: [*b, *a]
  two: *list
inline:
  <<: &d
    <<: *c
    three: 3
  own: 2
again: &b
  four: [*d, *list]
later:
- *b
- <<: *b
- <<: [{five: 5}, *b]
- {*text : *c}
- &text y
- *text
`

// mappingsAndLists returns the paths of all collections in a decoded value, in a fixed order.
func mappingsAndLists(value any, path []any) (paths [][]any) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			paths = append(paths, mappingsAndLists(value[key], append(slices.Clip(path), key))...)
		}
	case []any:
		for i, item := range value {
			paths = append(paths, mappingsAndLists(item, append(slices.Clip(path), i))...)
		}
	default:
		return nil
	}
	return append(paths, path)
}

func valueOf(t *testing.T, d *Document) (value any) {
	t.Helper()
	text, err := d.Encode()
	if err == nil {
		err = strictyaml.Unmarshal(text, &value)
	}
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return value
}

func TestEditsHaveTheSameResultWithAliasesAsWithout(t *testing.T) {
	var original any
	if err := yaml.Unmarshal([]byte(manyAliases), &original); err != nil {
		t.Fatal(err)
	}
	writtenOut, _ := yaml.Marshal(original)
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		aliased, _ := Parse([]byte(manyAliases))
		plain, _ := Parse(writtenOut)
		value := original
		for step := range 4 {
			paths := mappingsAndLists(value, nil)
			path := paths[random.IntN(len(paths))]
			edit := random.IntN(3)
			choice := random.Int()
			for _, d := range []*Document{aliased, plain} {
				editAt(d.Root, path, edit, choice, fmt.Sprint("new", step))
			}
			value = valueOf(t, plain)
			if diff := cmp.Diff(value, valueOf(t, aliased)); diff != "" {
				t.Fatalf("seed %d, edit %d at %v (-plain +aliased)\n%s", seed, edit, path, diff)
			}
		}
	}
}

// editAt adds (0), removes (1) or replaces (2) an element of the collection at path.
func editAt(n Node, path []any, edit, choice int, text string) {
	for _, step := range path {
		if key, ok := step.(string); ok {
			n = n.Field(key)
		} else {
			n = n.Item(step.(int))
		}
	}
	var keys []string
	for field := range slices.Chunk(n.withoutMergeKey(), 2) {
		keys = append(keys, field[0].Value)
	}
	slices.Sort(keys)
	switch adds := edit == 0 || len(keys) == 0; {
	case n.Kind == yaml.SequenceNode && adds:
		n.Add(text)
	case n.Kind == yaml.SequenceNode:
		i := choice % len(n.Content)
		n.Content = slices.Delete(n.Content, i, i+1)
	case adds:
		n.Set(text, text)
	case edit == 1:
		n.Remove(keys[choice%len(keys)])
	default:
		n.Set(keys[choice%len(keys)], text)
	}
}

func TestAMergeKeyThatIsWrittenOutLeavesItsCommentInPlace(t *testing.T) {
	d, err := Parse([]byte("a: &a {one: 1}\nb:\n  <<: *a # as a\n  two: 2\nc: 3\n"))
	if err != nil {
		t.Fatal(err)
	}
	d.Root.Remove("a")
	got, err := d.Encode()
	if want := "b:\n  # as a\n  one: 1\n  two: 2\nc: 3\n"; string(got) != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

func TestAnEditKeepsTheCommentsOfEmptyDocuments(t *testing.T) {
	d, err := Parse([]byte("---\n# managed\n---\nname: \"a #1\"\n---\n# end\n"))
	if err != nil {
		t.Fatal(err)
	}
	d.Root.Set("port", "2")
	got, err := d.Encode()
	if want := "# managed\nname: \"a #1\"\nport: 2\n\n# end\n"; string(got) != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

func TestRestoringAnAliasDoesNotCopyItsValue(t *testing.T) {
	allocations := func(items int) float64 {
		d, err := Parse([]byte("- &all [" + strings.Repeat("{a: b}, ", items) + "]\n" + strings.Repeat("- *all\n", 100)))
		if err != nil {
			t.Fatal(err)
		}
		return testing.AllocsPerRun(1, func() { d.withAliases() })
	}
	if small, large := allocations(1), allocations(20); large > 3*small {
		t.Errorf("100 aliases of 1 item take %.0f allocations, and of 20 items %.0f", small, large)
	}
}
