package message

import (
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/lazyregexp"
)

var plainWord = lazyregexp.New(`^[-\w./:@%+=,]+$`)

// ShellWord returns text as one word of a shell's command line, for advice that people paste.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
