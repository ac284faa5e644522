package message

import (
	"fmt"
	"strings"
	"unicode"
)

// Cut shortens a text that is longer than limit bytes, and marks the cut with "…".
func Cut(text string, limit int) string { return CutWith(text, limit, "…") }

// CutWith is [Cut] for a format that has its own mark. The mark does not count
// towards the limit. A text that was cut is valid UTF-8: no character is split.
func CutWith(text string, limit int, mark string) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:max(limit, 0)], "") + mark
}

// OneLine makes untrusted text safe for a terminal or a log line. Each run of
// white space and unprintable characters becomes one space, or is dropped at
// either end. That includes the controls outside ASCII, such as U+009B, which
// begins an escape sequence, and U+202E, which reverses the text. Bytes that
// are not UTF-8 become U+FFFD.
func OneLine(text string) string {
	separates := func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "\uFFFD"), separates), " ")
}

// Count returns a number with a regular noun: "1 check", "2 checks".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
