package discovery

import (
	"strings"
	"testing"
	"time"
)

func TestWhichUnlistedServersAreRetained(t *testing.T) {
	// Each word is a lookup with a letter for each address, or a time that passes. x has never worked.
	for name, c := range map[string]struct{ lookups, want string }{
		"two crash":                             {"abc a", "bc"},
		"one returns":                           {"abc a ab", "c"},
		"one has never worked":                  {"abx a", "b"},
		"almost a day passes":                   {"abc ab 23h ab", "c"},
		"a day passes":                          {"abc ab 24h ab", ""},
		"a replacement comes later":             {"abc ab 5h abd", ""},
		"a replacement came earlier":            {"abc abcd 59m abd", ""},
		"an address came too early":             {"abc abcd 61m abd", "c"},
		"an address replaces only one":          {"abc abcd ad", "c"},
		"an address does not replace itself":    {"abc abcd abc", "d"},
		"a known address replaces nothing":      {"abc ab 24h ab a ac", "b"},
		"a replaced address is new again":       {"abc abd ad acd", ""},
		"each node gets the last one's address": {"abc abcd bcd abcd acd abcd abd", ""},
		"a crash follows such an upgrade":       {"abc abcd bcd abcd acd ad", "c"},
		"a crash follows a restart":             {"abc ab abc ac", "b"},
		"the number is bounded":                 {"abcdefghijklmnopqrs a", "defghijklmnopqrs"},
	} {
		var history listHistory
		var list ServerList
		now := time.Now()
		for word := range strings.FieldsSeq(c.lookups) {
			if d, err := time.ParseDuration(word); err == nil {
				now = now.Add(d)
				continue
			}
			listed := strings.Split(word, "")
			unlisted := history.advance(list, listed, func(id string) bool { return id != "x" }, now)
			list = ServerList{Addresses: listed, unlisted: unlisted}
		}
		if got := strings.Join(addressesOf(list.unlisted), ""); got != c.want {
			t.Errorf("%s: retained %q, want %q", name, got, c.want)
		}
	}
}
