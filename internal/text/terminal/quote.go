// Package terminal escapes the characters in untrusted text that a terminal would obey or hide.
package terminal

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// del is the first character after printable ASCII.
const del = 0x7f

// EscapeJSON appends a JSON document to a slice, with escapes for the characters that JSON allows in
// strings but a terminal obeys or hides: DEL, C1 controls, bidirectional controls and other
// invisible ones. The document means the same.
func EscapeJSON(to, document []byte) []byte {
	for _, r := range string(document) {
		if r < del || unicode.IsGraphic(r) {
			to = utf8.AppendRune(to, r)
		} else {
			to = AppendEscape(to, r)
		}
	}
	return to
}

// AppendEscape appends a character as JSON's \uXXXX, or as a surrogate pair of those.
func AppendEscape(to []byte, r rune) []byte {
	for _, unit := range utf16.AppendRune(nil, r) {
		to = fmt.Appendf(to, `\u%04x`, unit)
	}
	return to
}

// EscapeLine returns a line of a log with the escapes of [EscapeJSON]. The line's encoder must have escaped the C0
// controls. Invalid UTF-8 becomes U+FFFD. A line in plain ASCII is not copied.
func EscapeLine(line []byte) []byte {
	for i, c := range line {
		if c >= del {
			return EscapeJSON(slices.Clone(line[:i]), line[i:])
		}
	}
	return line
}

// Quote returns a command's arguments as one line. An argument is quoted as in Go if it is empty, or
// has a blank, a quotation mark, a backslash or a character that is not printable.
func Quote(arguments []string) string {
	words := make([]string, len(arguments))
	for i, a := range arguments {
		words[i] = strconv.Quote(a)
		if len(words[i]) == len(a)+2 && a != "" && !strings.ContainsAny(a, " '") {
			words[i] = a
		}
	}
	return strings.Join(words, " ")
}
