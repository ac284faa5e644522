package stream

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestTheQueriesForTheHeadsOfALog(t *testing.T) {
	const plain = "container=c&limitBytes=64"
	for query, want := range map[string][]string{
		"":                 {plain},
		"&limitBytes=5":    {plain},
		"&tailLines=5":     {plain, plain + "&timestamps=true"},
		"&sinceSeconds=5":  {plain, plain + "&timestamps=true"},
		"&timestamps=true": nil,
	} {
		if got := NewLog("follow=true&container=c" + query).HeadQueries(); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", query, got, want)
		}
	}
}

func TestWhatTheHeadsOfALogDecide(t *testing.T) {
	const ownQuery = "the client's own query"
	for _, tc := range []struct {
		name, query string
		reads       [][]string // nil for a failure
		first, want string
	}{
		{"a kubelet", "", [][]string{{"a\n"}}, "@1 a\n", "a\n"},
		{"a kubelet, and the container's own stamps", "", [][]string{{"@1 a\n"}}, "@1 @1 a\n", "@1 a\n"},
		{"a kubelet, and a line that begins like its stamp", "", [][]string{{"2026"}}, "@1 2026", "2026"},
		{"a kubelet, and the rest of a line", "&sinceSeconds=5", [][]string{{"a\n", "@1 a\n"}}, "2026-01-01T\n", "2026-01-01T\n"},
		{"no stamps", "", [][]string{{"@1 a\n"}}, "@1 a\n@2 b\n", "@1 a\n@2 b\n"},
		{"no stamps, and a tail", "&tailLines=1", [][]string{{"a\n", "a\n"}}, "", ownQuery},
		{"no stamps, and a late line", "&tailLines=1", [][]string{{"", ""}, {"@1 a\n"}}, "@1 a\n", "@1 a\n"},
		{"another form", "", [][]string{{"a\n"}}, "12:00 a\n", ownQuery},
		{"the head stays empty", "", [][]string{{""}, {""}}, "@1 a\n", "a\n"},
		{"no head can be read", "", [][]string{nil}, "@1 a\n", "a\n"},
	} {
		l := NewLog("follow=true" + tc.query)
		var err error
		for _, read := range tc.reads {
			var bodies [][]byte
			for _, body := range read {
				bodies = append(bodies, []byte(stamped(body)))
			}
			if queries := l.HeadQueries(); queries == nil || read != nil && len(queries) != len(read) {
				t.Fatalf("%s: the queries for %q are %q", tc.name, read, queries)
			}
			err = l.Heads(bodies)
		}
		got := ""
		if err == nil {
			l.Answer("text/plain", "")
			got, err = passLog(l, stamped(tc.first), 300)
		}
		if errors.Is(err, ErrPlain) {
			got = ownQuery
		}
		if want := stamped(tc.want); got != want || l.HeadQueries() != nil {
			t.Errorf("%s: got %q, want %q; further queries: %q", tc.name, got, want, l.HeadQueries())
		}
	}
}

func TestTheOwnQueryOfALogThatWasEmptySelectsAllLines(t *testing.T) {
	l, start := NewLog("follow=true&tailLines=0&sinceSeconds=1"), time.Now()
	l.Query(start)
	_ = l.Heads([][]byte{{}, {}})
	l.Plain()
	if query, ok := l.Query(start.Add(time.Hour)); query != "follow=true" || !ok {
		t.Errorf("%q, %t", query, ok)
	}
}
