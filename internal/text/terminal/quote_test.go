package terminal

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
)

func TestQuote(t *testing.T) {
	got := Quote([]string{"sh", "-c", "echo a", "", "größe", "\x1b[2J\u202e", `a"b`, "\xff"})
	if want := `sh -c "echo a" "" größe "\x1b[2J\u202e" "a\"b" "\xff"`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzEscapes(f *testing.F) {
	for _, text := range []string{"plain", "größe", "\x1b]0;title\a", "\u009b2J", "\xff\u202e\u2066\U000e0041\x7f"} {
		f.Add(text)
	}
	hidden := func(r rune) bool { return !unicode.IsGraphic(r) }
	f.Fuzz(func(t *testing.T, text string) {
		if quoted := Quote([]string{text}); strings.ContainsFunc(quoted, hidden) {
			t.Errorf("%q is quoted as %q", text, quoted)
		}
		document, _ := json.Marshal(text)
		escaped := EscapeJSON(nil, document)
		var got string
		if err := json.Unmarshal(escaped, &got); err != nil || got != string([]rune(text)) || strings.ContainsFunc(string(escaped), hidden) {
			t.Errorf("%q in JSON is %q: %v", text, escaped, err)
		}
		if line := EscapeLine(document); string(line) != string(escaped) {
			t.Errorf("%q in a log is %q, want %q", text, line, escaped)
		}
	})
}
