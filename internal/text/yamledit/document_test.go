package yamledit

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

const manyStyles = `---
flow: [
  a,
  {b: , c: ~},
  [
  ]
  ]
below:
  [a, b]
mapping: {
  a: 1,
  b:
    2
  }
empty:
  {}
nothing:
scalar:
  text
list:
-
  a: 1
  b:
  - c
-
  [a]
- >
  folded
    more
- |2
    indented
kept: |+
  text

gossip:
  a: "b"
...
`

func TestADocumentKeepsItsValuesAndACommentAtAnyPlace(t *testing.T) {
	keepsValuesAndComments(t, manyStyles)
	keepsValuesAndComments(t, manyAliases)
}

func keepsValuesAndComments(t *testing.T, file string) {
	t.Helper()
	lines := strings.Split(file, "\n")
	for i, line := range lines {
		for _, commented := range []string{line + " # note", "# note\n" + line, "  # note\n\n" + line} {
			text := []byte(strings.Join(slices.Replace(slices.Clone(lines), i, i+1, commented), "\n"))
			var want, got any
			if yaml.Unmarshal(text, &want) != nil {
				continue // the comment has ended a block scalar
			}
			d, err := Parse(text)
			if err == nil {
				text, err = d.Encode()
			}
			if err == nil {
				err = yaml.Unmarshal(text, &got)
			}
			if n := strings.Count(string(text), "# note"); err != nil || n != 1 || !cmp.Equal(want, got) {
				t.Errorf("line %d, %q: %v, %d comments, same values: %t", i+1, commented, err, n, cmp.Equal(want, got))
			}
		}
	}
}

func TestADocumentKeepsUnquotedPlaceholdersAndTheCommentsOfChangedFields(t *testing.T) {
	d, err := Parse([]byte("hosts: [{host}]\n# heading\nold: 1\nadmin: {address: }\nport: 1 # why\n"))
	if err != nil {
		t.Fatal(err)
	}
	d.Root.Remove("old")
	d.Root.Set("port", "2")
	const want = "hosts: [\"{host}\"]\n# heading\nadmin: {address: null}\nport: 2 # why\n"
	if got, err := d.Encode(); string(got) != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}
