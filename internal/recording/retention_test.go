package recording

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

func (r *rig) wantDays(want ...string) {
	r.t.Helper()
	got, err := indexFiles(r.path())
	must(r.t, err)
	equal(r.t, strings.Join(got, ""), strings.Join(want, indexSuffix)+indexSuffix)
}

func TestOldRecordingsAreRemovedButNoneThatIsBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{MaxAge: 2 * day})
		pass := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			r.maintain()
			equal(t, r.listed(Filter{}), want)
			files, err := os.ReadDir(r.path())
			must(t, err)
			equal(t, len(files), len(want)+1)
			r.wantProblems()
		}
		r.run("first")
		pass(day, "id-001")
		long := r.open(v5)
		r.run("third")
		pass(day, "id-001", "id-002", "id-003")
		pass(maxOverdue+time.Second, "id-002", "id-003")
		r.wantDays("2000-01-02", "2000-01-03")
		pass(10*day, "id-002")
		r.wantDays("2000-01-02", "2000-01-03", "2000-01-13")
		long.send(stdout, "still here")
		long.Close(Outcome{})
		r = r.restart()
		pass(day, "id-002")
		pass(2 * day)
		r.wantDays("2000-01-16")
		equal(t, r.State().Bytes, 0)
		report := r.wantProblems()
		equal(t, report.Notes, []string{"removed by retention, as far back as the index goes: 1, the last at 2000-01-16 00:10:01 UTC"})
		equal(t, r.noticed, []Notice{{Directory: r.path(), Chain: report.Head, Removed: 1}})
		equal(t, r.logs.FilterMessage("old recordings removed").All()[0].ContextMap(), map[string]any{"chain": report.Head, "count": int64(1)})
	})
}

func TestTheOldestRecordingsMakeRoom(t *testing.T) {
	r, output := newRig(t, Config{MaxTotalBytes: 100_000}), strings.Repeat("x", 30_000)
	for range 4 {
		r.run(output)
	}
	equal(t, r.listed(Filter{}), []string{"id-002", "id-003", "id-004"})
	bytes := r.State().Bytes
	r = r.restart()
	equal(t, r.State().Bytes, bytes)

	running := r.open(v5)
	for range 3 {
		running.send(stdout, output)
	}
	equal(t, r.listed(Filter{}), []string{"id-005"})
	wantError(t, running.fromServer(v5.frame(stdout, output)), "it cannot be recorded: the recordings have reached recording.maxTotalBytes")
	running.Close(Outcome{})
	equal(t, []any{r.wantProblems().Checked, r.counts.removed[bySize].Load()}, []any{1, uint64(3)})
}

func TestAFloodDoesNotDisplaceYoungRecordings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{MaxTotalBytes: 10_000, MinAge: time.Hour})
		r.run("evidence")
		flood := r.open(v5)
		for flood.fromServer(v5.frame(stdout, "\n")) == nil {
			time.Sleep(time.Second)
		}
		flood.wantEnded("maxTotalBytes")
		flood.Close(Outcome{})
		r.wantRefusal("the recordings have reached recording.maxTotalBytes")
		r.maintain()
		wantError(t, r.State().Err, "none can be removed")
		equal(t, r.listed(Filter{}), []string{"id-001", "id-002"})

		time.Sleep(time.Hour)
		r.maintain()
		must(t, r.State().Err)
		r.run("again")
		r.wantProblems()
	})
}

func TestARemovalThatACrashHasInterruptedIsFinished(t *testing.T) {
	r := newRig(t, Config{MaxTotalBytes: 10_000})
	r.run(strings.Repeat("x", 6000))
	r.run(strings.Repeat("x", 6000))
	must(t, os.WriteFile(r.path("id-001.cast"), nil, 0o600))
	r.restart()
	if _, err := os.Stat(r.path("id-001.cast")); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
}

func TestRetentionGoesOnAfterTheIndexCouldNotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, unreadable := newRig(t, Config{MaxAge: 90 * day}), "1999-01-01"+indexSuffix
		r.run("old")
		time.Sleep(91 * day)
		must(t, os.Mkdir(r.path(indexDirectory, unreadable), 0o700))
		r.maintain()
		wantError(t, r.State().Err, unreadable)

		must(t, os.Remove(r.path(indexDirectory, unreadable)))
		r.maintain()
		equal(t, r.listed(Filter{}), nil)
	})
}

// interrupting calls a func when it is first asked for its error, as Verify does at each entry.
type interrupting struct {
	context.Context
	once func()
}

func (c interrupting) Err() error {
	c.once()
	return nil
}

func TestRetentionThatOvertakesVerifyIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{MaxAge: 36 * time.Hour})
		overnight := r.open(v5)
		time.Sleep(day)
		overnight.Close(Outcome{})
		time.Sleep(day)
		r.run("kept")
		time.Sleep(day)
		report, err := verifyOne(interrupting{t.Context(), sync.OnceFunc(func() { r.maintain() })}, r.path())
		must(t, err)
		r.wantDays("2000-01-03", "2000-01-04")
		equal(t, []any{report.Problems, report.Checked, report.Running}, []any{[]string(nil), 1, 0})
	})
}
