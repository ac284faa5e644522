package yamledit

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEditsOfLists(t *testing.T) {
	all := func(int) bool { return true }
	for name, c := range map[string]struct {
		text string
		edit func(root Node)
		want string
	}{
		"a missing list is created": {"a: 1\n", func(root Node) { root.List("l").Add("x") }, "a: 1\nl:\n- x\n"},
		"an empty list gets the block style": {
			"l: [] # none yet\n", func(root Node) { root.List("l").Add("x") }, "l: # none yet\n- x\n",
		},
		"a missing list has nothing to remove": {"a: 1\n", func(root Node) { root.RemoveItems("l", all) }, "a: 1\n"},
		"a heading outlives the first item": {
			"l:\n# heading\n- a: 1\n- a: 2\n", func(root Node) { root.RemoveItems("l", func(i int) bool { return i == 0 }) },
			"l:\n# heading\n- a: 2\n",
		},
		"a heading outlives the last item": {
			"l:\n- a: 1\n# heading\n- a: 2\n", func(root Node) { root.RemoveItem("l", 1) }, "l:\n- a: 1\n  # heading\n",
		},
		"a text is quoted": {"l:\n- 1\n", func(root Node) { root.Field("l").Item(0).SetText("2") }, "l:\n- \"2\"\n"},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := Parse([]byte(c.text))
			if err != nil {
				t.Fatal(err)
			}
			c.edit(d.Root)
			got, err := d.Encode()
			if diff := cmp.Diff(c.want, string(got)); err != nil || diff != "" {
				t.Errorf("%v (-want +got)\n%s", err, diff)
			}
		})
	}
}

func TestInvalidYAMLIsNoDocument(t *testing.T) {
	if _, err := Parse([]byte("a: [")); err == nil {
		t.Error("Parse accepts it")
	}
	if n := Literal("a: ["); !n.IsZero() {
		t.Errorf("Literal returns %+v", n.Node)
	}
}
