package stream

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestTheQueriesForTheHeadsOfALog(t *testing.T) {
	const plain = "container=c&limitBytes=64"
	const withStamps = plain + "&timestamps=true"
	for query, want := range map[string][2][]string{ // the sample, and what follows if that leaves a doubt
		"":                 {{plain}, {withStamps}},
		"&limitBytes=5":    {{plain}, {withStamps}},
		"&tailLines=5":     {{"container=c&tailLines=5&limitBytes=64"}, {plain, withStamps}},
		"&sinceSeconds=5":  {{plain + "&tailLines=4"}, {plain, withStamps}},
		"&timestamps=true": {},
	} {
		l, first := NewLog("follow=true&container=c"+query), []byte("a\n")
		for _, want := range want {
			if got := l.HeadQueries(first); !slices.Equal(got, want) {
				t.Errorf("%q: %q, want %q", query, got, want)
			}
			_ = l.Heads(first, [][]byte{first})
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
		{"a kubelet, and a tail", "&tailLines=1", [][]string{{"b\n"}}, "@1 a\n", "a\n"},
		{"a kubelet, and the container's own stamps", "", [][]string{{"@1 a\n"}, {"@1 @1 a\n"}}, "@1 @1 a\n", "@1 a\n"},
		{"a kubelet, and a line that begins like its stamp", "", [][]string{{"2026"}}, "@1 2026", "2026"},
		{"a kubelet, and the rest of a line", "&sinceSeconds=5", [][]string{{"a\n"}, {"a\n", "@1 a\n"}}, "2026-01-01T\n", "2026-01-01T\n"},
		{"no stamps", "", [][]string{{"@1 a\n"}, {"@1 a\n"}}, "@1 a\n@2 b\n", "@1 a\n@2 b\n"},
		{"no stamps, and a tail", "&tailLines=1", [][]string{{"@2 b\n"}, {"a\n", "a\n"}}, "@2 b\n", "@2 b\n"},
		{"no stamps, and a late line", "&tailLines=1", [][]string{{""}, {"@1 a\n"}, {"@1 a\n"}}, "@1 a\n", "@1 a\n"},
		{"no stamps, and only new lines", "", [][]string{{"@1 a\n"}, {"@1 a\n"}}, "@2 b\n", "@2 b\n"},
		{"another form", "", [][]string{{"a\n"}, {"12:00 a\n"}}, "12:00 a\n", ownQuery},
		{"another form, and a tail", "&tailLines=1", [][]string{{"b\n"}, {"a\n", "12:00 a\n"}}, "12:01 b\n", ownQuery},
		{"another form, and only new lines", "", [][]string{{"a\n"}, {"12:00 a\n"}}, "12:01 b\n", "12:01 b\n"},
		{"the head stays empty", "", [][]string{{""}, {""}}, "@1 a\n", "a\n"},
		{"no head can be read", "", [][]string{nil}, "@1 a\n", "a\n"},
		{"the second head cannot be read", "", [][]string{{"@1 a\n"}, nil}, "@1 @1 a\n", "@1 a\n"},
	} {
		l, first := NewLog("follow=true"+tc.query), []byte(stamped(tc.first))
		l.Answer("text/plain", "")
		var err error
		for _, read := range tc.reads {
			var bodies [][]byte
			for _, body := range read {
				bodies = append(bodies, []byte(stamped(body)))
			}
			if queries := l.HeadQueries(first); queries == nil || read != nil && len(queries) != len(read) {
				t.Fatalf("%s: the queries for %q are %q", tc.name, read, queries)
			}
			err = l.Heads(first, bodies)
		}
		got := ""
		if err == nil {
			got, err = passLog(l, string(first), 300)
		}
		if errors.Is(err, ErrPlain) {
			got = ownQuery
		}
		if want := stamped(tc.want); got != want || l.HeadQueries(first) != nil {
			t.Errorf("%s: got %q, want %q; further queries: %q", tc.name, got, want, l.HeadQueries(first))
		}
	}
}

func TestTheOwnQueryOfALogThatWasEmptySelectsAllLines(t *testing.T) {
	for _, after := range []time.Duration{0, time.Hour} {
		l, start := NewLog("follow=true&tailLines=0&sinceSeconds=1"), time.Now()
		l.Query(start)
		_ = l.Heads(nil, [][]byte{{}})
		l.Plain()
		if query, ok := l.Query(start.Add(after)); query != "follow=true" || !ok {
			t.Errorf("after %v: %q, %t", after, query, ok)
		}
	}
}
