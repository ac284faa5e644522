package wildcard

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestPatternsOfOtherSyntaxesAreRefused(t *testing.T) {
	for _, pattern := range []string{"", "^main", "main$", "v?", "v[0-9]*", "{a,b}", `a\.b`, "refs/**", "(main|dev)", ".*", "example/.*", "release-.+"} {
		if Check(pattern) == nil {
			t.Errorf("%q is accepted", pattern)
		}
	}
	for _, pattern := range []string{"*", "v1.*", "auth0|*", "Team (*)", "repo:example@1/*:ref:refs/tags/v*", "*@example.org"} {
		if err := Check(pattern); err != nil {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}

func FuzzMatchAgreesWithRegexp(f *testing.F) {
	for _, seed := range [][2]string{{"a", "a"}, {"a", "ab"}, {"a*", "ba"}, {"a*a", "a"}, {"*", ""}, {"a*b*c", "a/x/b/c"}, {"a*b*c", "ac"}, {"a.*", "ab"}} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, pattern, name string) {
		same, err := regexp.Compile(`(?s)^` + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + `$`)
		if err != nil || !utf8.ValidString(name) {
			return
		}
		if got, want := Match(pattern, name), same.MatchString(name); got != want {
			t.Errorf("%q and %q: %t, want %t", pattern, name, got, want)
		}
	})
}
