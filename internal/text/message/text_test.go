package message

import "testing"

func TestCutSplitsNoCharacter(t *testing.T) {
	for _, tc := range []struct {
		text  string
		limit int
		want  string
	}{
		{"", 0, ""},
		{"abc", 3, "abc"},
		{"abcd", 3, "abc…"},
		{"aéb", 2, "a…"},
		{"aéb", 3, "aé…"},
		{"abc", -1, "…"},
	} {
		if got := Cut(tc.text, tc.limit); got != tc.want {
			t.Errorf("Cut(%q, %d) = %q, want %q", tc.text, tc.limit, got, tc.want)
		}
	}
	if got, want := CutWith("abcd", 2, "[cut]"), "ab[cut]"; got != want {
		t.Errorf("CutWith = %q, want %q", got, want)
	}
}

func TestOneLineHasNoControlCharacters(t *testing.T) {
	for text, want := range map[string]string{
		"":               "",
		"é a":            "é a",
		" a  b\n":        "a b",
		"a\r\nb\tc\x7fd": "a b c d",
		"\x1b[2Ja":       "[2Ja",
		"a\u009b2J":      "a 2J",
		"a\u202eb\u2028": "a b",
		"a\x9b2J":        "a\uFFFD2J",
	} {
		if got := OneLine(text); got != want {
			t.Errorf("OneLine(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestCountUsesThePluralExceptForOne(t *testing.T) {
	for n, want := range []string{"0 checks", "1 check", "2 checks"} {
		if got := Count(n, "check"); got != want {
			t.Errorf("Count(%d) = %q, want %q", n, got, want)
		}
	}
}
