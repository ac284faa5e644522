// Package message helps to write messages for people: it shortens long texts and
// lists, removes control characters from untrusted text, splits joined errors into
// their lines, and ties an error to a field of the configuration.
package message

import (
	"fmt"
	"strings"
)

// MaxListed is how many words [List] shows.
const MaxListed = 5

// List joins the first [MaxListed] words, and says how many more there are.
func List(words []string) string { return ListFirst(MaxListed, words) }

// ListFirst is like [List] with a custom limit.
func ListFirst(most int, words []string) string {
	if rest := len(words) - most; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(words[:most], ", "), rest)
	}
	return strings.Join(words, ", ")
}
