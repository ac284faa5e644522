package emulator

import (
	"regexp"
	"strings"
	"testing"
)

// inPieces filters a text one character at a time.
func inPieces(f *Filter, text string) string {
	var out []byte
	for _, r := range text {
		out = append(out, f.Pass(string(r))...)
	}
	return string(out)
}

var dropped = map[string]string{
	"the clipboard":                 "\x1b]52;c;cm0gLXJmIH4=\x07",
	"the title, until ST":           "\x1b]0;title\x1b\\",
	"the title, in C1":              "\u009d2;title\u009c",
	"the title, in tmux":            "\x1bktitle\x1b\\",
	"a link":                        "\x1b]8;;https://example.org\x1b\\",
	"a query for a colour":          "\x1b]11;?\x07",
	"DCS, which BEL does not end":   "\x1bP$q\x07m\x1b\\",
	"DCS in C1":                     "\u0090+q544e\u009c",
	"passthrough of tmux":           "\x1bPtmux;\x1b\x1b]52;c;eA==\x07\x1b\\",
	"APC, PM and SOS":               "\x1b_Ga=q\x1b\\\x1b^pm\x1b\\\x1bXsos\x1b\\\u009fa\u009c\u009eb\u009c\u0098c\u009c",
	"device attributes":             "\x1b[c\x1b[>c\x1b[=0c\x1bZ\u009a\u009bc",
	"status reports":                "\x1b[5n\x1b[6n\x1b[?6n\x1b[x",
	"queries for modes and version": "\x1b[?2004$p\x1b[4$p\x1b[>0q\x1b[?4m\x1b[?1;1S",
	"a checksum of the screen":      "\x1b[1;1;1;1;9;9*y",
	"window operations":             "\x1b[21t\x1b[8;1;1t\x1b[?3h",
	"ENQ, BEL, NUL, XOFF and DEL":   "\x05\x07\x00\x13\x7f",
	"the mouse and the focus":       "\x1b[?9;1000;1002;1003;1004;1006h\x1b[1;1;1;1;1T\x1b[1'z",
	"the printer":                   "\x1b[i\x1b[5i\x1b[?5i",
	"the keyboard":                  "\x1b[>1u\x1b[?u\x1b[=1;1u\x1b[>4;2m\x1b[?1;2004h\x1b=\x1b[2;12;20h\x1b[1u",
	"the scrollback":                "\x1b[3J\x1b[03J\x1b[2;3J\x1b[?3J",
	"other encodings and emulators": "\x1b%@\x1b G\x1b[?2l\x1b[?38h\x1b[61\"p",
	"a cancelled sequence":          "\x1b[31\x18\x1b]0;x\x1a",
	"a sequence that is too long":   "\x1b[" + strings.Repeat("1;", 100) + "m",
	"a query within a colour":       "\x1b[3\x1b[6n",
}

func TestFilterDropsSequencesThatReachBeyondTheScreen(t *testing.T) {
	for name, text := range dropped {
		t.Run(name, func(t *testing.T) {
			if whole, pieces := string(new(Filter).Pass("a"+text+"b")), inPieces(new(Filter), "a"+text+"b"); whole != "ab" || pieces != "ab" {
				t.Errorf("%q at once and %q in pieces, want \"ab\"", whole, pieces)
			}
		})
	}
}

func TestFilterPassesTextAndDrawingSequences(t *testing.T) {
	for text, want := range map[string]string{
		"größe 日本\t\b\r\n": "",
		"\x1b[1;38;2;1;2;3m\x1b[4:3m\x1b[m\x1b[5;9H\x1b[;9H\x1b[2J\x1b[K\x1b[2;9r\x1b[3L\x1b[2T\x1b[s\x1b[u": "",
		"\x1b7\x1b8\x1bM\x1b(0\x0eq\x0f\x1b(B\x1b[?1049h\x1b[?25l\x1b[4h\x1b[2 q\x1b[!p":                     "",

		"\x1b[?1000;25;1004;7l": "\x1b[?25l\x1b[?7l",
		"\u009b31m":             "\x1b[31m",
		"x\x1b[2147483647b":     "x\x1b[9999b",
		"\x1b[3\r1m":            "\r\x1b[31m",
		"\x1b[3é":               "é",
		"\x9b6n":                "\ufffd6n",
		"\x1b]hidden\r\nshown":  "\r\nshown",
		"\x1bc":                 defaults + "\x1b[H\x1b[2J",
	} {
		if want == "" {
			want = text
		}
		if got := inPieces(new(Filter), text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestALineFeedKeepsItsColumn(t *testing.T) {
	if got, want := inPieces(&Filter{KeepColumn: true}, "a\nb\r\n"), "a\x1bDb\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTheTerminalIsRestored(t *testing.T) {
	for text, want := range map[string]string{
		"lines\n":                   "",
		"$ \x1b]0;half":             "\r\n",
		"\x1b[31mred\n":             defaults,
		"\x0e":                      defaults,
		"\x1b[?1049h\x1b[?6h":       "\x1b[?6l\x1b[?1049l" + defaults + "\r\n",
		"\x1b[?47h":                 "\x1b[?47l" + defaults + "\r\n",
		"\x1b[?1049h\x1b[?1049l$\n": defaults,
	} {
		var f Filter
		f.Pass(text)
		if got := string(f.Restore()); got != want {
			t.Errorf("after %q: %q, want %q", text, got, want)
		}
	}
}

func TestEndlessSequencesAreNotKept(t *testing.T) {
	for _, start := range []string{"\x1b]", "\x1bP", "\x1b[", "\x1b "} {
		var f Filter
		out := f.Pass(start + strings.Repeat(" ", 1<<20))
		if len(out) > 0 || len(f.parser.body) > maxSequence {
			t.Errorf("after %q: %d bytes passed and %d kept", start, len(out), len(f.parser.body))
		}
	}
}

// harmless is what may be passed, written down independently of the parser.
var harmless = regexp.MustCompile(`^(?:[^\x00-\x07\x10-\x1f\x7f-\x{9f}]|\x1b(?:[78DEM]|[()][0B]|\[(?:` +
	`[0-9;:]*m|!p|[0-6] q|4[hl]|\?(?:5|6|7|25|47|69|104[789])[hl]|[12]?J|u|\d{0,4}(?:;\d{0,4})?[Hfrs]|\d{0,4}[@A-GIKLMPSTXZ\x60abde])))*$`)

func FuzzFilter(f *testing.F) {
	for _, text := range dropped {
		f.Add(text, false)
	}
	f.Add("\x1b[?1049;6h\x1b[1;2H\x1b[38:5:1mx\n\x1bc\x1b(0", true)
	f.Fuzz(func(t *testing.T, text string, keepColumn bool) {
		filter := Filter{KeepColumn: keepColumn}
		whole := string(filter.Pass(text))
		if all := whole + string(filter.Restore()); !harmless.MatchString(all) || strings.ToValidUTF8(all, "") != all {
			t.Errorf("%q becomes %q", text, all)
		}
		if pieces := inPieces(&Filter{KeepColumn: keepColumn}, text); pieces != whole {
			t.Errorf("%q becomes %q at once and %q in pieces", text, whole, pieces)
		}
	})
}
