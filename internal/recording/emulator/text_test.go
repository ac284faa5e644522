package emulator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

// linesOf returns the lines of an output, on a screen of 4 rows. A width of 0 means no terminal.
func linesOf(width int, output string) (lines []string) {
	t := Text{Line: func(line Line) { lines = append(lines, string(line.Text)) }}
	if width > 0 {
		t.Resize(width, 4)
	}
	t.Add(output)
	t.Flush()
	return lines
}

func TestOutputAsText(t *testing.T) {
	for _, tc := range []struct{ name, output, want string }{
		{"lines", "a\r\n\r\nb\nc", "a||b|c"},
		{"colours and titles", "\x1b]0;t\x07\x1b[1;32m$\x1b[m\x1b(B ls\x1b[?2004l\r\n", "$ ls"},
		{"a progress bar", " 10%\r 50%\r100%\n", "100%"},
		{"a typing error", "$ lx\b \bs\r\n\bx", "$ ls|x"},
		{"a line from the history", "$ sleep 100\r\x1b[2Cls\x1b[K\n", "$ ls"},
		{"editing within a line", "$ ct xfile\x1b[7D\x1b[@a\x1b[7G\x1b[P", "$ cat file"},
		{"insert mode", "ac\b\x1b[4hb\x1b[4ld", "abd"},
		{"erasing", "abc\x1b[2K\rd\nabcd\x1b[2G\x1b[1K\nabcd\r\x1b[2X\nab\b\x1b[J", "d|  cd|  cd|a"},
		{"tabs", "a\tb\x1b[Ic\x1b[2Zd", "a       d       c"},
		{"a repeated character", "-\x1b[3b", "----"},
		{"a saved cursor", "a\x1b7bc\x1b8x\x1b[s\x1b[Ey\x1b[uz\x1b[B\x1b[F!", "!xz|y"},
		{"a reversed name", "a\u202eb\x00\x7f", "a\ufffdb"},
		{"combining marks", "e\u0301\u0302\u0303x\by日\u3099", "e\u0301\u0302y日\u3099"},
		{"half a wide character", "日本語\x1b[2Gab", " ab 語"},
		{"half a wide character deleted, as bash does", "a日b\x1b[2G\x1b[Pcd", "acd"},
		{"a command that is erased after it ran", "$ rm\r\n\x1b[A\x1b[2K$ ls", "$ rm|$ ls"},
		{"a cleared screen", "a\x1b[H\x1b[Jb\x1b[2J\rc\x1b[1J\rd\x1bce", "a|b|c|d|e"},
		{"a full-screen program", "$ top\x1b[?1049h\x1b[Hone\x1b[2;1Htwo\x1b[Hone\x1b[2d\rsix\x1b[?1049l$", "$ top|one|two|six|$"},
		{"a scrolling region", "\x1b[2;3r\x1b[2Ha\x1bEb\x1bEc\x1b[2H\x1bMd\x1b[Le\x1b[M\x1b[S\x1b[9T\rf", "a|b|c|d| e|f"},
	} {
		for _, width := range []int{0, 40} {
			if got := strings.Join(linesOf(width, tc.output), "|"); got != tc.want {
				t.Errorf("%s, %d columns: %q, want %q", tc.name, width, got, tc.want)
			}
		}
	}
}

func TestALineIsWholeThoughItWraps(t *testing.T) {
	for _, tc := range []struct{ name, output, want string }{
		{"as bash types it", "$ 12345678 \r90\r\nok", "$ 1234567890|ok"},
		{"as BusyBox types it", "~ % \x1b[6n123456\r\r\n7890123456\r\r\n7\r\nok", "~ % 12345678901234567|ok"},
		{"BusyBox with keys that were waiting", "/ # 123456\r\r\n7\r\nok", "/ # 1234567|ok"},
		{"BusyBox with an earlier width", "# \x1b[6n123\r\r\n45\r\n", "# 12345"},
		{"BusyBox erases back to the margin", "# \x1b[6n12345678\r\r\nx\b\x1b[J9\r\n", "# 123456789"},
		{"a command that ends at BusyBox's margin", "# \x1b[6n12345678\r\r\n# \x1b[6nls\r\n", "# 12345678|# ls"},
		{"the full rows of a DOS file", "1234567890\r\r\n# 34567890\r\r\nok", "1234567890|# 34567890|ok"},
		{"dash erases across the margin", "$ 1234567xy\b \b\b \b89\r\nok", "$ 123456789|ok"},
		{"dash erases at the margin", "$ 1234567x\b \b89\r\nok", "$ 123456789|ok"},
		{"a full row that does not wrap", "1234567890\r\nok", "1234567890|ok"},
		{"a blank in the last column", "123456789 a", "123456789 a"},
		{"a wide character at the margin", "123456789日", "123456789日"},
		{"a blank that fills the row", "1日本日本 日", "1日本日本日"},
		{"an edit in the first row", "1234567890ab\x1b[A\rx\r\n\r\n", "x234567890ab"},
		{"an insertion that fills the row", "123456789\r\x1b[2@ab\r\n9\r\n", "ab123456789"},
		{"a long line replaced by a short one", "1234567890ab\x1b[A\rx\x1b[K\r\n\x1b[K\x1b[A\ry\r\n", "y"},
		{"a command that shrinks to the margin", "1234567890a\r\x1b[K\x1b[A\r\n\x1b[?2004lok", "1234567890|ok"},
		{"a line longer than the screen", strings.Repeat("0123456789", 9) + "\r\nok", strings.Repeat("0123456789", 9) + "|ok"},
		{"wrapping turned off", "\x1b[?7l1234567890ab", "123456789b"},
		{"raw mode", "\x1b[Hab\nc\x1bDd", "ab|  c|   d"},
	} {
		if got := strings.Join(linesOf(10, tc.output), "|"); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestAResizeLosesNothingAndLinesHaveTheirTime(t *testing.T) {
	var got []string
	screen := Text{Line: func(line Line) { got = append(got, fmt.Sprint(line.At, " ", string(line.Text))) }}
	screen.Resize(10, 5)
	screen.Add("\x1b[5Hlow\x1b[Htop\x1b[3H$ ")
	screen.Now = time.Second
	screen.Add("12345")
	screen.Resize(4, 2)
	screen.Add("\r\x1b[K$ 12345")
	screen.Now = time.Minute
	screen.Add("\r\n")
	if want := "0s top|0s low|1s $ 12345"; strings.Join(got, "|") != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestHostileOutputIsBounded(t *testing.T) {
	var longest, total, broken int
	screen := Text{Line: func(line Line) {
		if longest, total = max(longest, len(line.Text)), total+len(line.Text); line.Broken {
			broken++
		}
	}}
	screen.Resize(65535, 65535)
	screen.Add(strings.Repeat("x", 1<<20))
	screen.Add(strings.Repeat("\x1b[Ha\x1b[Hb", 500))
	screen.Flush()
	if len(screen.rows) != maxHeight || broken == 0 || longest > 2*maxLine+maxWidth*maxHeight || total > 2*maxCredit {
		t.Errorf("%d rows, %d broken lines, a line of %d bytes, %d bytes in all", len(screen.rows), broken, longest, total)
	}
}

// rowsOf returns what a terminal shows after an output.
func rowsOf(width int, output string) (rows []string) {
	t := Text{literal: true}
	t.Resize(width, 4)
	t.Add(output)
	for _, r := range t.rows {
		r.wrapAt = 0
		rows = append(rows, strings.TrimRight(string(r.appendText(nil, nil)), " "))
	}
	return rows
}

func TestAWiderTerminalShowsTheSame(t *testing.T) {
	for _, output := range []string{
		"$ 12345678 \r90\r\nok", "123456789日本", "1234567890\x1b[1m\bx", "1234567890\x1b[2Dx", "\x1b[99Cx\x1b[2;99Hy", "123456789\tx",
		"1234567890\r\x1b[2@ab", "1234567890\r\x1b[4hab", "\x1b[?7l1234567890ab", "1234567890\x1bMx", "1234567890\x1b[?25lx",
	} {
		m := Margin{Width: 30}
		if got := string(m.Pass([]byte(output))); got != output {
			t.Errorf("without a size, %q becomes %q", output, got)
		}
		m.Resize(10, 4)
		if got, want := rowsOf(30, string(m.Pass([]byte(output)))), rowsOf(10, output); !slices.Equal(got, want) {
			t.Errorf("%q shows %q, want %q", output, got, want)
		}
		same := Margin{Width: 10}
		same.Resize(10, 4)
		if got := string(same.Pass([]byte(output))); got != output {
			t.Errorf("in a terminal of the same width, %q becomes %q", output, got)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, text := range dropped {
		f.Add(text)
	}
	f.Add("ab\x1b[9D\x1b[9@\x1b[99P\x1b[9C\x1b[1K\x1b[9X\u202e\u2066\U000e0041\x7f")
	hidden := func(r rune) bool { return !unicode.IsGraphic(r) }
	f.Fuzz(func(t *testing.T, text string) {
		for _, line := range slices.Concat(linesOf(0, text), linesOf(3, text)) {
			if strings.ContainsFunc(line, hidden) {
				t.Errorf("%q has the line %q", text, line)
			}
		}
	})
}

// Random sequences reach states that a fuzzer's bytes rarely do.
func TestRandomSequencesAndSizesDoNotPanic(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := strings.Split("abc|日|\u0301|\r|\n|\b|\t|\x1b7|\x1b8|\x1bM|\x1bD|\x1b[4h|\x1b[4l|\x1b[?7l|\x1b[?7h|\x1b[?1049h", "|")
	const finals = "@ABCDEFGHIJKLMPSTXZbdr"
	screen := Text{Line: func(line Line) {
		if !utf8.Valid(line.Text) || slices.Contains(line.Text, 0) {
			t.Fatalf("the line %q", line.Text)
		}
	}}
	for range 200_000 {
		switch n := random.IntN(40); {
		case n == 0:
			screen.Resize(random.IntN(9), random.IntN(7))
		case n < 12:
			screen.Add(fmt.Sprintf("\x1b[%d;%d%c", random.IntN(8), random.IntN(8), finals[random.IntN(len(finals))]))
		default:
			screen.Add(pieces[random.IntN(len(pieces))])
		}
	}
}
