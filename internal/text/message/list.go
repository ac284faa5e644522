// Package message helps to write messages for people: it shortens long texts and
// lists, removes control characters from untrusted text, and splits joined errors into
// their lines.
package message

import (
	"fmt"
	"strings"
)

// MaxListed is how many words of a list are named.
const MaxListed = 5

// List names the first words, and says how many others there are.
func List(words []string) string { return ListFirst(MaxListed, words) }

// ListFirst is [List] with another number of words.
func ListFirst(most int, words []string) string {
	if rest := len(words) - most; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(words[:most], ", "), rest)
	}
	return strings.Join(words, ", ")
}
