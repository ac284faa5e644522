package strictyaml_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

func TestOrdinaryYAMLMeansTheSameAsItsPlainForm(t *testing.T) {
	const two = "dishes: [&a {name: a, parts: [x]}, &b {name: b, hot: false}, "
	const twoPlain = "dishes: [{name: a, parts: [x]}, {name: b, hot: false}, "
	for _, tc := range []struct{ name, text, plain string }{
		{"an anchor alone", "title: &a x", "title: x"},
		{"aliases of a string and a list", "title: &a x\ntags: &b [*a]\ndishes: [{parts: *b}]", "title: x\ntags: [x]\ndishes: [{parts: [x]}]"},
		{"an alias as a key", "title: &a x\nenv: {*a : y}", "title: x\nenv: {x: y}"},
		{"an anchor that is defined again", "tags: [&a x, *a, &a y, *a]", "tags: [x, x, y, y]"},
		{"an own field after the merge key", two + "{<<: *a, name: c}]", twoPlain + "{name: c, parts: [x]}]"},
		{"an own field before the merge key", two + "{name: c, <<: *a}]", twoPlain + "{name: c, parts: [x]}]"},
		{"an own list replaces the merged one", two + "{<<: *a, parts: []}]", twoPlain + "{name: a, parts: []}]"},
		{"the earlier merge wins", two + "{<<: [*b, *a]}]", twoPlain + "{name: b, hot: false, parts: [x]}]"},
		{"a merge of a merge", two + "&c {<<: *a, name: c}, {<<: [*c, *b]}]", twoPlain + "{name: c, parts: [x]}, {name: c, parts: [x], hot: false}]"},
		{"a merge into a map", "env: {<<: {A: a, B: b}, B: c}", "env: {A: a, B: c}"},
		{"a merge at the top", "<<: {title: x}", "title: x"},
		{"a merge key with its tag, as yq writes it", "chef: {!!merge <<: {name: x}}", "chef: {name: x}"},
		{"a final ---", "title: x\n---\n", "title: x"},
		{"empty documents at both ends", "---\n# managed\n---\ntitle: x\n...\n--- null\n---\n# end\n", "title: x"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got, want menu
			if _, err := strictyaml.Decode([]byte(tc.plain), &want); err != nil {
				t.Fatal(err)
			}
			if _, err := strictyaml.Decode([]byte(tc.text), &got); err != nil || !cmp.Equal(want, got) {
				t.Errorf("Decode(): %v (-want +got)\n%s", err, cmp.Diff(want, got))
			}
			var gotAny, wantAny any
			if err := strictyaml.Unmarshal([]byte(tc.plain), &wantAny); err != nil {
				t.Fatal(err)
			}
			if err := strictyaml.Unmarshal([]byte(tc.text), &gotAny); err != nil || !cmp.Equal(wantAny, gotAny) {
				t.Errorf("Unmarshal(): %v (-want +got)\n%s", err, cmp.Diff(wantAny, gotAny))
			}
		})
	}
}

func TestAliasesShareNoMemoryAfterDecoding(t *testing.T) {
	var got menu
	if _, err := strictyaml.Decode([]byte("dishes: [&a {parts: [x]}, *a]"), &got); err != nil {
		t.Fatal(err)
	}
	got.Dishes[0].Parts[0] = "changed"
	if other := got.Dishes[1].Parts[0]; other != "x" {
		t.Errorf("the alias has %q, want x", other)
	}
}

func TestADocumentHasTheFieldsOfItsAliases(t *testing.T) {
	document, err := strictyaml.Decode([]byte("dishes:\n- &a\n  hot: false\n- *a\n- <<: *a\n  name: x"), &menu{})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"dishes[1]": 4, "dishes[1].hot": 3, "dishes[2].hot": 3, "dishes[2].name": 6} {
		if line, _ := document.Position(path); line != want || !document.Has(path) {
			t.Errorf("%s is in line %d (Has: %t), want %d", path, line, document.Has(path), want)
		}
	}
}

func repeated(value string, n int) string { return "[" + strings.Repeat(value+",", n) + "]" }

// levels returns 26 anchors, each of which has ten aliases of the one before.
func levels(format string) string {
	text := "env:\n  a: &a {k: v}\n"
	for c := 'b'; c <= 'z'; c++ {
		text += fmt.Sprintf("  %c: &%[1]c "+format+"\n", c, repeated(fmt.Sprintf("*%c", c-1), 10))
	}
	return text
}

func TestAliasesBeyondTheBoundsAreRefusedWithLittleMemory(t *testing.T) {
	for _, tc := range []struct{ name, text, line string }{
		{"lists", levels("%[2]s"), "line 8: "},
		{"merges", levels("{<<: %[2]s}"), "line 8: "},
		{"a long string", "title: &a " + strings.Repeat("x", 1<<16) + "\ntags: " + repeated("*a", 257), "line 2: "},
		{"one value too many", "tags: &a " + repeated("x", 999) + "\ntitle: &b x\nenv: " + repeated("*a", 1000) + "\ntoken: *b", "line 4: "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := strictyaml.Decode([]byte(tc.text), &menu{})
			runtime.ReadMemStats(&after)
			want := tc.line + "the aliases up to here stand for more than 1000000 keys and values, or 16 MiB of text"
			if !strings.HasPrefix(text(err), want) {
				t.Errorf("Decode() = %.300v, want %s", err, want)
			}
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 8<<20 {
				t.Errorf("Decode() has allocated %d bytes", allocated)
			}
		})
	}
}

func TestUnmarshalReadsWhatItCan(t *testing.T) {
	for name, text := range map[string]string{
		"an unknown field":                      "title: x\nother: 1",
		"a second document":                     "title: x\n---\ntitle: y",
		"a cycle elsewhere":                     "other: &a [*a]\ntitle: x",
		"too many aliases elsewhere":            levels("%[2]s") + "title: x",
		"more aliases than package yaml allows": "title: x\nother: &a " + repeated("x", 300) + "\ntags: " + repeated("*a", 300),
	} {
		var got struct {
			Title string
			Tags  [][]string
		}
		if err := strictyaml.Unmarshal([]byte(text), &got); err != nil || got.Title != "x" {
			t.Errorf("%s: the title is %q (%v), want x", name, got.Title, err)
		}
	}
	if err := strictyaml.Unmarshal([]byte("---\n"), &menu{}); err != nil {
		t.Errorf("an empty file: %v", err)
	}
	if err := strictyaml.Unmarshal([]byte("title: ["), &menu{}); err == nil {
		t.Error("invalid YAML is accepted")
	}
}

func TestParseKeepsAliasesAndRefusesACycle(t *testing.T) {
	document, err := strictyaml.Parse([]byte("---\n---\n[&a x, *a]"))
	if err != nil || document.Content[0].Content[1].Alias == nil {
		t.Errorf("Parse() = %+v, %v, want the alias", document, err)
	}
	if _, err := strictyaml.Parse([]byte("&a [*a]")); !strings.Contains(text(err), "inside its own anchor") {
		t.Errorf("Parse() of a cycle = %v", err)
	}
}

func TestAListCanStandForAField(t *testing.T) {
	var got menu
	_, err := strictyaml.DecodeWithList([]byte("---\n- &a x\n- *a\n- 5\n---\n"), &got, "tags")
	if !strings.HasPrefix(text(err), "line 4: tags[2]: want a string") || !cmp.Equal(got.Tags, []string{"x", "x", ""}) {
		t.Errorf("DecodeWithList() = %v, with the tags %q", err, got.Tags)
	}
}

func TestNestedMergesCountTowardsTheLimit(t *testing.T) {
	var keys strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&keys, "k%d: 1, ", i)
	}
	nested := strings.Repeat("{<<: ", 200) + "{" + keys.String() + "}" + strings.Repeat("}", 200)
	if _, err := strictyaml.Decode([]byte(nested), &menu{}); !strings.Contains(text(err), "more than 1000000 keys and values") {
		t.Errorf("Decode() = %.300v", err)
	}
}
