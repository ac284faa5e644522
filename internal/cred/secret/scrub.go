package secret

import (
	"regexp"
	"strings"
	"sync"
)

// known matches the secrets that can be recognised by their form.
var known = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`kuberelay_[\w-]{20,}` + // from "kuberelay token"; see isMetric
		`|kuberelay-m1\.[\w.-]+` + // from "kuberelay credential"
		`|eyJ[\w-]{8,}\.[\w-]{8,}[\w.-]*` + // a JWT: an ID token, or a service account's
		`|(?:^|\s)[A-Za-z0-9+/]{43}=\B` + // from "kuberelay gossip-key"
		`|AGE-SECRET-KEY-(?:PQ-)?1[A-Z0-9]+` + // for recordings
		`|-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*)`)
})

// isMetric reports whether a text that begins like a token is the name of a metric or a file. Only one
// token in five billion has no upper-case letter.
func isMetric(text string) bool {
	return strings.HasPrefix(text, "kuberelay_") && text == strings.ToLower(text)
}

// Scrub returns a text with [Redacted] in the place of each secret of a known form: kuberelay's
// own tokens and keys, JWTs, and private keys.
func Scrub(text string) string {
	return known().ReplaceAllStringFunc(text, func(found string) string {
		if isMetric(found) {
			return found
		}
		return strings.Replace(found, strings.TrimSpace(found), Redacted, 1)
	})
}

var (
	word = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\w+=.~-]{16,}`) })
	run  = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`[A-Za-z0-9]{16,}|[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}`)
	})
)

// looksGenerated reports whether a word looks generated: it has a UUID, or a long run of letters and
// digits.
func looksGenerated(word string) bool {
	for _, r := range run().FindAllString(word, -1) {
		if strings.ContainsAny(r, "0123456789") && strings.ToLower(r) != strings.ToUpper(r) {
			return true
		}
	}
	return false
}

// ScrubTyped is [Scrub] for an error about names that somebody has typed. A name that was
// refused and looks generated may be a secret of any form, so it is replaced as well, also where
// the text has only its beginning.
func ScrubTyped(text string, names ...string) string {
	text = Scrub(text)
	for _, name := range names {
		for _, typed := range word().FindAllString(name, -1) {
			if !looksGenerated(typed) {
				continue
			}
			text = word().ReplaceAllStringFunc(text, func(found string) string {
				if strings.HasPrefix(typed, strings.TrimRight(found, ".")) {
					return Redacted
				}
				return found
			})
		}
	}
	return text
}
