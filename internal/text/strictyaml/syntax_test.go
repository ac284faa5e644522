package strictyaml

import (
	"strings"
	"testing"
)

func TestASyntaxErrorNamesItsOwnLine(t *testing.T) {
	for value, want := range map[string]string{
		"[*]":        "in quotes",
		"*/scale":    "in quotes",
		"&":          "in quotes",
		`"C:\Users"`: "hexdecimal",
		"| text":     "line break",
		"!a!b c":     "tag handle",
		"[a}":        "',' or ']'",
		"[,]":        "node content",
	} {
		_, _, p := parse([]byte("a: 1\nb: 2\nc: " + value + "\nd: 4\n"))
		if p == nil || p.Line != 3 || !strings.Contains(p.Err.Error(), want) {
			t.Errorf("%s: %v, want line 3 and %q", value, p, want)
		}
	}
}
