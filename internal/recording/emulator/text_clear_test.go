package emulator

import (
	"slices"
	"strings"
	"testing"
)

// clears are the ways in which programs clear the screen.
var clears = map[string]string{
	"BusyBox":         "\x1b[H\x1b[J",
	"ncurses":         "\x1b[H\x1b[2J\x1b[3J",
	"the other order": "\x1b[2J\x1b[1;1H",
}

func TestACommandOnAClearedScreenIsReportedEachTime(t *testing.T) {
	for name, sequence := range clears {
		got := linesOf(10, strings.Repeat(sequence+"$ id\r\n", 2))
		if !slices.Equal(got, []string{"$ id", "$ id"}) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestAShellsLinesAreJoinedAfterAbsoluteMoves(t *testing.T) {
	before := []string{"\x1b[Hload\x1b[4;1H\r\n"} // top, which does not use the alternate screen
	for _, sequence := range clears {
		before = append(before, "old\r\n"+sequence)
	}
	for _, output := range before {
		for _, typed := range []string{"# 12345678\r\r\n9\r\n", "# 1234567xy\b \b\b \b89\r\n"} {
			if got := linesOf(10, output+typed); !slices.Contains(got, "# 123456789") {
				t.Errorf("%q after %q: %q", typed, output, got)
			}
		}
	}
}

func TestErasingTheScreenDoesNotChangeHowOtherProgramsAreRead(t *testing.T) {
	for _, tc := range []struct{ name, output, want string }{
		{"raw mode", "\x1b[H\x1b[2Jab\nc", "ab|  c"},
		{"the alternate screen", "\x1b[?1049h\x1b[H\x1b[2J1234567890\bx", "12345678x0"},
		{"a progress bar in the first row", "\x1b[H\x1b[J1%\r\x1b[J99%", "99%"},
	} {
		if got := strings.Join(linesOf(10, tc.output), "|"); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
