package recording

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRecentSessionsAreFoundWithoutParsingOldOnes(t *testing.T) {
	x, now := &index{dir: t.TempDir()}, time.Now().UTC()
	must(t, os.Mkdir(x.path(""), 0o700))
	save := func(day time.Time) {
		must(t, os.WriteFile(x.path(day.Format(time.DateOnly)+indexSuffix), bytes.Join(x.waiting, nil), 0o600))
		x.waiting = nil
	}
	add := func(event, id string, started, ended time.Time) {
		misleading := []string{`,"event":"end","session":{"id":"running"`}
		x.add(entry{Event: event, Session: &Session{ID: id, Started: started, Ended: ended, Command: misleading}})
	}
	old := now.AddDate(-1, 0, 0)
	for _, id := range []string{"running", "long", "refused"} {
		add(eventBegin, id, old, time.Time{})
	}
	add(eventCancel, "refused", old, time.Time{})
	for i := range 100 {
		add(eventBegin, fmt.Sprint("short-", i), old, time.Time{})
		add(eventEnd, fmt.Sprint("short-", i), old, old)
	}
	save(old)
	add(eventEnd, "long", old, now)
	add(eventBegin, "new", now, time.Time{})
	save(now)

	since := now.Add(-time.Hour)
	for want, f := range map[string]Filter{
		"[long running new]": {Since: since}, "[new]": {Limit: 1}, "[short-99 new]": {Limit: 2},
	} {
		found, err := List(x.dir, f)
		must(t, err)
		var ids []string
		for _, s := range found {
			ids = append(ids, s.ID)
		}
		equal(t, fmt.Sprint(ids), want)
	}
	for _, name := range []string{"short-1.cast", "running.cast", "stray.cast"} {
		must(t, os.WriteFile(filepath.Join(x.dir, name), nil, 0o600))
	}
	unindexed, err := Unindexed(x.dir, since)
	must(t, err)
	equal(t, unindexed, []string{filepath.Join(x.dir, "stray.cast")})

	parts, err := splitIndex(x.dir, since)
	must(t, err)
	parsed := 0
	must(t, parts.read("", func([]byte) {}, func(*line) { parsed++ }))
	equal(t, parsed, 4)
	add(eventEnd, "new", now, now)
	if _, id := eventAndID(x.waiting[0]); &id[0] != &x.waiting[0][bytes.Index(x.waiting[0], id)] {
		t.Error("an entry in today's form was parsed for its ID")
	}
}
