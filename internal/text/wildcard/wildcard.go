// Package wildcard has the patterns of the configuration, in which * stands for any
// characters, and every other character for itself.
package wildcard

import (
	"errors"
	"regexp"
	"strings"
	"sync"
)

// Match reports whether pattern matches all of name.
func Match(pattern, name string) bool {
	first, rest, wild := strings.Cut(pattern, "*")
	if !wild {
		return pattern == name
	}
	name, ok := strings.CutPrefix(name, first)
	if !ok {
		return false
	}
	for {
		var part string
		if part, rest, wild = strings.Cut(rest, "*"); !wild {
			return strings.HasSuffix(name, part)
		}
		i := strings.Index(name, part)
		if i < 0 {
			return false
		}
		name = name[i+len(part):]
	}
}

// unsupportedSyntax matches regular expression and shell glob syntax.
var unsupportedSyntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\^|\$$|[?\[\]{}\\]|\*\*|\(.*\|.*\)|(^|[-/:@])\.[*+]`)
})

// Check returns an error for a pattern that is empty or written in another syntax.
func Check(pattern string) error {
	switch found := unsupportedSyntax().FindString(pattern); {
	case pattern == "":
		return errors.New("is empty: enter a pattern such as refs/tags/v*")
	case found != "":
		return errors.New("has " + found + " like a regular expression or a shell's pattern: use only *, which stands for any characters, slashes included")
	}
	return nil
}
