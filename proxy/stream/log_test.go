package stream

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// test/reference/logs holds a Log against Kubernetes' own log reader. These are the single rules.

const stampFormat = "2006-01-02T15:04:05.000000000Z07:00"

// stamped has a time stamp of the second N in place of each "@N ".
var stamped = strings.NewReplacer(
	"@1 ", "2026-12-31T23:59:01.000000001Z ", "@2 ", "2026-12-31T23:59:02.000000002Z ",
	"@3 ", "2026-12-31T23:59:03.000000003Z ", "@9 ", "2026-12-31T23:59:09.000000009Z ",
).Replace

func TestWhatAClientGetsOfALog(t *testing.T) {
	const (
		goesOn = "goes on"
		ends   = "cannot go on"
		breaks = "breaks off"
		waits  = "waits for its lines"
	)
	long := strings.Repeat("x", 700)
	for _, tc := range []struct {
		name, query string
		answers     []string // of one API server after the other
		want, then  string
	}{
		{"lines that come again are left out", "", []string{"@1 a\n@2 b\n", "@1 a\n@2 b\n@3 c\n"}, "a\nb\nc\n", goesOn},
		{"stamps that were asked for stay", "&timestamps=true", []string{"@1 a\n", "@1 a\n@2 b\n"}, "@1 a\n@2 b\n", goesOn},
		{"a part of a line does not wait", "", []string{"@1 a\n@2 \r10%"}, "a\n\r10%", goesOn},
		{"it goes on within a line", "", []string{"@1 a\n@2 b" + long, "@1 a\n@2 b" + long + "c\n"}, "a\nb" + long + "c\n", goesOn},
		{"equal lines are counted", "", []string{"@1 a\n@1 a\n", "@1 a\n@1 a\n@1 a\n"}, "a\na\na\n", goesOn},
		{"the next answer may begin within a line", "", []string{"@1 ab\n@2 c\n", "b\n@2 c\n@3 d\n"}, "ab\nc\nd\n", goesOn},
		{"the first answer may begin within a line", "&sinceSeconds=5", []string{" done\n@2 a\n"}, " done\na\n", goesOn},
		{"a kubelet's error is passed on", "", []string{"@1 a\nfailed to watch the file"}, "a\nfailed to watch the file", goesOn},
		{"nothing has stamps", "", []string{"a\n@2 b\n"}, "a\n@2 b\n", ends},
		{"nothing has stamps, since a time", "&sinceSeconds=5", []string{"a\nb\n@2 c\n"}, "a\nb\n@2 c\n", ends},
		{"the limit counts no stamps", "&limitBytes=3", []string{"@1 a\n", "@1 a\n@2 bc\n"}, "a\nb", goesOn},
		{"no line has come", "", []string{""}, "", ends},
		{"the file was rotated", "", []string{"@1 a\n", "@9 b\n@9 c\n"}, "a\n", breaks},
		{"the file was rotated just now", "", []string{"@1 a\n@3 b\n", "@2 c\n"}, "a\nb\n", waits},
		{"the file was rotated within a line", "", []string{"@1 ab\n@2 b\n", "@2 b\n@2 b\n"}, "ab\nb\n", breaks},
		{"other lines come", "", []string{"@1 a\n@1 b\n", "@1 a\n@1 c\n"}, "a\nb\n", breaks},
		{"a tail within one stamp", "&tailLines=2", []string{"@1 b\n@1 c\n", "@1 a\n@1 b\n@1 c\n@2 d\n"}, "b\nc\nd\n", goesOn},
		{"a tail of equal lines", "&tailLines=1", []string{"@1 a\n", "@1 a\n@1 a\n"}, "a\n", breaks},
		{"a tail that may be the rest of a line", "&tailLines=2", []string{"@2 b\n", "@1 ab\n@2 b\n@3 c\n"}, "b\n", breaks},
		{"a tail without a whole line", "&tailLines=1", []string{"@1 a"}, "a", ends},
	} {
		for _, step := range []int{1, 300} {
			t.Run(fmt.Sprintf("%s, in pieces of %d", tc.name, step), func(t *testing.T) {
				l := NewLog("follow=true" + tc.query)
				got, then := "", goesOn
				for _, answer := range tc.answers {
					if _, ok := l.Query(time.Time{}); !ok || !l.Answer("text/plain", "") {
						t.Fatalf("it does not go on after %q", got)
					}
					text, err := passLog(l, stamped(answer), step)
					if got += text; errors.Is(err, ErrMismatch) {
						then = breaks
					}
				}
				switch _, ok := l.Query(time.Time{}); {
				case then == breaks:
				case !l.Settled():
					then = waits
				case !ok:
					then = ends
				}
				if want := stamped(tc.want); got != want || then != tc.then {
					t.Errorf("the client got %q, and the log %s; want %q, and it %s", got, then, want, tc.then)
				}
			})
		}
	}
}

// passLog passes an answer that is still open, and returns what the client has then.
func passLog(l *Log, answer string, step int) (got string, err error) {
	var held []byte
	for answer != "" && err == nil {
		n := min(step, len(answer))
		buf := slices.Concat(held, []byte(answer[:n]))
		answer = answer[n:]
		send, rest, broken := l.Pass(buf, false)
		got, held, err = got+string(send), buf[len(buf)-rest:], broken
	}
	return got, err
}

func TestTheQueryForTheRestOfALog(t *testing.T) {
	for query, want := range map[string]string{
		"follow=1&tailLines=5&sinceSeconds=9&container=c": "follow=1&container=c&timestamps=true&sinceTime=2026-12-31T23%3A58%3A02Z",
		"follow=1&sinceTime=2026-12-31T23:59:00Z":         "follow=1&timestamps=true&sinceTime=2026-12-31T23%3A59%3A00Z",
	} {
		l := NewLog(query)
		l.Answer("text/plain", "")
		_, _ = passLog(l, stamped("@1 a\n@2 b\n@9 c\n"), 300)
		if got, _ := l.Query(time.Time{}); got != want {
			t.Errorf("after %s: %s, want %s", query, got, want)
		}
		if l.Answer("text/plain", "gzip") {
			t.Error("a compressed answer is accepted")
		}
	}
}

func TestStampsOfAnotherFormAreNotAskedForAgain(t *testing.T) {
	const line = "2026-12-31T23:59:57.002Z b\n"
	for _, tc := range []struct {
		query string
		after time.Duration
		again bool
	}{
		{"follow=true", time.Hour, true},
		{"follow=true&tailLines=5", time.Second, true},
		{"follow=true&tailLines=5", time.Hour, false},
	} {
		l, start := NewLog(tc.query), time.Now()
		l.Query(start)
		l.Answer("text/plain", "")
		if got, err := passLog(l, line, 300); got != "" || !errors.Is(err, ErrPlain) {
			t.Fatalf("%q, %v, want ErrPlain", got, err)
		}
		if query, ok := l.Query(start.Add(tc.after)); query != tc.query || ok != tc.again {
			t.Errorf("%s after %v: %q, %t", tc.query, tc.after, query, ok)
		}
		l.Answer("text/plain", "")
		if got, err := passLog(l, line, 300); got != line || err != nil || l.Resumable() {
			t.Errorf("the answer to the client's own query: %q, %v, resumable: %t", got, err, l.Resumable())
		}
	}
}

func TestALogWithoutALineContinuesWhereItBegan(t *testing.T) {
	const unknown = "?"
	start := time.Date(2026, 12, 31, 23, 59, 5, 0, time.UTC)
	for _, tc := range []struct {
		query, preceding string
		quiet            time.Duration
		want             string // of the next response; "" if the log cannot be resumed
	}{
		{"&tailLines=0", "@1 a\n@2 b\n", 0, "c\n"},
		{"&tailLines=0", "", 0, "a\nb\nc\n"},
		{"&tailLines=0", unknown, time.Hour, ""},
		{"&sinceSeconds=2", "@1 a\n@2 b\n", time.Hour, "c\n"},
		{"&sinceSeconds=4", "@1 a\n@2 b\n", time.Hour, ""}, // b was due, and has not come
		{"&sinceTime=2026-12-31T23:59:04Z", "@1 a\n@2 b\n", time.Hour, "c\n"},
		{"&tailLines=1", unknown, time.Hour, "a\nb\nc\n"},
		{"&tailLines=1", unknown, 0, ""},
		{"", unknown, time.Hour, "a\nb\nc\n"},
	} {
		l := NewLog("follow=true" + tc.query)
		if query, needed := l.PrecedingQuery(); tc.preceding != unknown {
			if !needed || query != "timestamps=true&tailLines=4" {
				t.Errorf("%+v: the preceding lines are asked for with %q, %t", tc, query, needed)
			}
			l.Preceding([]byte(stamped(tc.preceding)), start)
		}
		l.Query(start)
		l.Answer("text/plain", "")
		got := ""
		if query, ok := l.Query(start.Add(tc.quiet)); ok {
			l.Answer("text/plain", "")
			got, _ = passLog(l, stamped("@1 a\n@2 b\n@9 c\n"), 300)
			if strings.Contains(query, "tailLines") || strings.Contains(query, "sinceSeconds") {
				t.Errorf("%+v: resumed with %q", tc, query)
			}
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestWhetherTheClientHasTheLastLines(t *testing.T) {
	l := NewLog("follow=true&sinceSeconds=9")
	l.Answer("text/plain", "")
	_, _ = passLog(l, stamped("@1 a\n@2 b\n@2 b\n"), 300)
	if query, ok := l.EndQuery(time.Time{}, true); !ok || query != "follow=true&previous=true&timestamps=true&tailLines=10" {
		t.Errorf("%q, %t", query, ok)
	}
	for body, want := range map[string][2]bool{ // of the current life, and of the previous one
		"@1 a\n@2 b\n@2 b\n":                {true, true},
		"@1 a\n@2 b\n@2 b\n@3 c\n":          {},
		"@9 the next life\n":                {},
		"":                                  {true, false},
		"unable to retrieve container logs": {true, false},
	} {
		if got := [2]bool{l.HasAll([]byte(stamped(body)), false), l.HasAll([]byte(stamped(body)), true)}; got != want {
			t.Errorf("%q: %v, want %v", body, got, want)
		}
	}
	if !l.TryPrevious() || l.TryPrevious() || !l.Previous() {
		t.Error("the previous life is not tried exactly once")
	}
}

func TestTheLastLinesOfALogThatCannotBeResumed(t *testing.T) {
	for _, tc := range []struct {
		name, query, preceding, got, last string
		want                              bool
	}{
		{"the only line has no end", "&tailLines=0", "@1 a", "", "@1 a", true},
		{"that line has grown", "&tailLines=0", "@1 a", "", "@1 ab\n", false},
		{"the client has the last part of a long line", "&tailLines=1", "", "@3 cd\n", "@1 a\n@2 abcd\n", true},
		{"a line with the same end has followed", "&tailLines=1", "", "@3 cd\n", "@2 abcd\n@4 cd\n", false},
		{"another line has followed, with an earlier stamp", "&tailLines=1", "", "@3 cd\n", "@2 abcd\n@1 e\n", false},
	} {
		l := NewLog("follow=true" + tc.query)
		if tc.preceding != "" {
			l.Preceding([]byte(stamped(tc.preceding)), time.Time{})
		}
		l.Answer("text/plain", "")
		_, _ = passLog(l, stamped(tc.got), 300)
		l.EndQuery(time.Time{}, false)
		if got := l.HasAll([]byte(stamped(tc.last)), false); got != tc.want {
			t.Errorf("%s: HasAll is %t", tc.name, got)
		}
		if tc.got != "" && l.HasAll([]byte(stamped(tc.last)), true) {
			t.Errorf("%s: the previous life is taken for the client's", tc.name)
		}
	}
}

// The node's clock may be ahead, so that it leaves out a line that is recent by kuberelay's clock.
func TestTheEndOfALogWithoutLinesIsCheckedWithinItsWindow(t *testing.T) {
	start := time.Date(2026, 12, 31, 23, 59, 5, 0, time.UTC)
	l := NewLog("follow=true&sinceSeconds=4")
	l.Preceding([]byte(stamped("@1 a\n@2 b\n")), start)
	l.Query(start)
	l.Answer("text/plain", "")
	if query, _ := l.EndQuery(start.Add(time.Minute), false); query != "follow=true&timestamps=true&tailLines=8&sinceSeconds=64" {
		t.Errorf("the last lines are asked for with %q", query)
	}
}

func TestLogsThatAreNotFollowed(t *testing.T) {
	for _, query := range []string{"", "follow=false", "follow=true&limitBytes=0", "follow=true&stream=Stdout", "follow=true&%zz"} {
		if NewLog(query) != nil {
			t.Errorf("NewLog(%q) is not nil", query)
		}
	}
}

func TestStampsHaveTheirZone(t *testing.T) {
	for _, zone := range []*time.Location{time.UTC, time.FixedZone("", 5400), time.FixedZone("", -12600)} {
		at := time.Date(2028, 2, 29, 1, 2, 3, 4, zone)
		stamp := at.Format(stampFormat)
		got, length := readStamp(fmt.Appendf(nil, "%s text", stamp))
		if !got.Equal(at) || length != len(stamp)+1 {
			t.Errorf("readStamp(%q) = %v, %d, want %v, %d", stamp, got, length, at, len(stamp)+1)
		}
	}
}
