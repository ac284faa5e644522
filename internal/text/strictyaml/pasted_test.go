package strictyaml

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

type pastedInto struct {
	Name   string              `yaml:"name"`
	Port   int                 `yaml:"port"`
	Until  time.Time           `yaml:"until"`
	Extra  map[string][]string `yaml:"extra"`
	Nested *pastedInto         `yaml:"nested"`
}

func TestPastedCharactersInValuesAreNamed(t *testing.T) {
	for text, want := range map[string][]string{
		"name: Zo\u00eb \u674e # \u201cnote\u201d": nil,
		"name: \u201cann\u201d":                    {`name has a typographic quote (U+201C): type " or ' in its place`},
		"name: ann\u00a0":                          {"name has a no-break space (U+00A0): delete it, or type a space in its place"},
		"name: a\u2009b":                           {"name has an unusual space (U+2009): delete it, or type a space in its place"},
		"name: a\u2026":                            {"name has an ellipsis (U+2026): write the value out"},
		"name: a\uff1ab":                           {"name has a full-width character (U+FF1A): type : in its place"},
		"nested: {name: team\u2013a}":              {"nested.name has a typographic dash (U+2013): type - in its place"},
		"extra: {a: [b, c\u200b], d\u00ad: []}": {
			"extra.a[1] has an invisible character (U+200B): delete it",
			`extra["d\u00ad"] has an invisible character (U+00AD): delete it`,
		},
	} {
		var into pastedInto
		if _, err := Decode([]byte(text), &into); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if diff := cmp.Diff(want, Pasted(&into)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", text, diff)
		}
	}
}

func TestAProblemNamesThePastedCharacterThatCausesIt(t *testing.T) {
	for text, want := range map[string]string{
		"name:\u00a0 a\nport: 1\n":              "line 1, column 6 has a no-break space",
		"name: a\npo\u200brt: 1\n":              "line 2, column 3 has an invisible character",
		"name: a\nport: \u201c1\u201d\n":        "line 2, column 7 has a typographic quote",
		"nested:\n\u00a0\u00a0name: a\n":        "line 2, column 1 has a no-break space",
		"\ufeffport: x # \u201cnote\u201d\n":    "",
		"name: \u201ca\u201d\nport: a number\n": "",
	} {
		_, err := Decode([]byte(text), &pastedInto{})
		problems, _ := errors.AsType[Problems](err)
		if len(problems) == 0 {
			t.Fatalf("%q has no problem", text)
		}
		problems.ExplainPasted([]byte(text))
		if got := problems.Error(); !strings.Contains(got, want) || strings.Contains(got, "U+") != (want != "") {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestATimeMayHaveABlankInPlaceOfTheT(t *testing.T) {
	for _, text := range []string{"2030-03-04 00:00:00Z", `"2030-03-04 01:00:00+01:00"`} {
		var into pastedInto
		if _, err := Decode([]byte("until: "+text), &into); err != nil || !into.Until.Equal(time.Date(2030, 3, 4, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s: got %v, %v", text, into.Until, err)
		}
	}
}

func TestACodeFenceIsNamed(t *testing.T) {
	if _, err := Decode([]byte("```yaml\nname: a\n```\n"), &pastedInto{}); err == nil || !strings.Contains(err.Error(), "code fence") {
		t.Errorf("got %v", err)
	}
}

func TestALineIsSearchedOnceForAllItsProblems(t *testing.T) {
	line := []byte(strings.Repeat("a: b, ", 100))
	for _, path := range []string{"a", ""} {
		allocations := func(n int) float64 {
			problems := slices.Repeat(Problems{{Line: 1, Path: path, Err: errors.New("wrong")}}, n)
			return testing.AllocsPerRun(1, func() { problems.ExplainPasted(line) })
		}
		if one, many := allocations(1), allocations(100); many > one+10 {
			t.Errorf("with the path %q, 1 problem takes %.0f allocations, and 100 take %.0f", path, one, many)
		}
	}
}
