package terminal

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
)

func linesOf(output string) (lines []string) {
	t := Text{Line: func(line string) { lines = append(lines, line) }}
	t.Add(output)
	t.Flush()
	return lines
}

func TestOutputAsText(t *testing.T) {
	for _, tc := range []struct{ name, output, want string }{
		{"lines", "a\r\n\r\nb\nc", "a||b|c"},
		{"colours and titles", "\x1b]0;t\x07\x1b[1;32m$\x1b[m ls\x1b[?2004l\r\n", "$ ls"},
		{"a progress bar", " 10%\r 50%\r100%\n", "100%"},
		{"a typing error", "$ lx\b \bs\r\n\bx", "$ ls|x"},
		{"a line from the history", "$ sleep 100\r\x1b[2Cls\x1b[K\n", "$ ls"},
		{"editing within a line", "$ ct xfile\x1b[7D\x1b[@a\x1b[7G\x1b[P", "$ cat file"},
		{"erasing", "abc\x1b[2K\rd\nabcd\x1b[2G\x1b[1K\nabcd\r\x1b[2X\nab\b\x1b[J", "d|  cd|  cd|a"},
		{"tabs", "a\tb", "a       b"},
		{"a full-screen program", "$ top\x1b[?1049h\x1b[HPID\x1b[2;1H1\x1bM2\x1b[2J3", "$ top|PID|1|2|3"},
		{"a reversed name", "a\u202eb\x00\x7f", "a\ufffdb"},
		{"a far move", "\x1b[9999Cx", strings.Repeat(" ", maxMove) + "x"},
		{"an endless line", strings.Repeat("x", maxLine+1), strings.Repeat("x", maxLine) + "|x"},
	} {
		if got := strings.Join(linesOf(tc.output), "|"); got != tc.want {
			t.Errorf("%s: %.300q, want %.300q", tc.name, got, tc.want)
		}
	}
}

func TestQuote(t *testing.T) {
	got := Quote([]string{"sh", "-c", "echo a", "", "größe", "\x1b[2J\u202e", `a"b`, "\xff"})
	if want := `sh -c "echo a" "" größe "\x1b[2J\u202e" "a\"b" "\xff"`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzTextAndJSON(f *testing.F) {
	for _, text := range dropped {
		f.Add(text)
	}
	f.Add("ab\x1b[9D\x1b[9@\x1b[99P\x1b[9C\x1b[1K\x1b[9X\u202e\u2066\U000e0041\x7f")
	hidden := func(r rune) bool { return !unicode.IsGraphic(r) }
	f.Fuzz(func(t *testing.T, text string) {
		for _, line := range append(linesOf(text), Quote([]string{text})) {
			if strings.ContainsFunc(line, hidden) {
				t.Errorf("%q has the line %q", text, line)
			}
		}
		document, _ := json.Marshal(text)
		escaped := EscapeJSON(nil, document)
		var got string
		if err := json.Unmarshal(escaped, &got); err != nil || got != string([]rune(text)) || strings.ContainsFunc(string(escaped), hidden) {
			t.Errorf("%q in JSON is %q: %v", text, escaped, err)
		}
	})
}
