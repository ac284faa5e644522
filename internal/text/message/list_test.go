package message

import (
	"strings"
	"testing"
)

func TestOnlyTheFirstAreNamed(t *testing.T) {
	for words, want := range map[string]string{"": "", "a": "a", "a b c d e": "a, b, c, d, e", "a b c d e f g": "a, b, c, d, e and 2 more"} {
		if got := List(strings.Fields(words)); got != want {
			t.Errorf("%q: %q, want %q", words, got, want)
		}
	}
}
