package recording

import (
	"errors"
	"os"
	"os/signal"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

// limitFiles makes a write beyond a size fail after its first part, as on a disk that fills up.
// It concerns the whole process, also go test's own log, so the size must be large.
func limitFiles(t *testing.T, size uint64) (lift func()) {
	var before unix.Rlimit
	must(t, unix.Getrlimit(unix.RLIMIT_FSIZE, &before))
	signal.Ignore(unix.SIGXFSZ)
	must(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: before.Max}))
	lift = func() { must(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &before)) }
	t.Cleanup(lift)
	return lift
}

func TestAFullDiskLeavesWholeLines(t *testing.T) { synctest.Test(t, aFullDiskLeavesWholeLines) }

func aFullDiskLeavesWholeLines(t *testing.T) {
	r := newRig(t, Config{})
	c := r.open(v5)
	fits := strings.Repeat("f", 8<<20)
	c.send(stdout, fits)
	index := r.path(indexDirectory, "2000-01-01"+indexSuffix)
	must(t, errors.Join(os.Rename(index, index+".aside"), os.Symlink("/dev/full", index)))
	lift := limitFiles(t, uint64(len(c.content()))+10)
	err := c.fromServer(v5.frame(stdout, strings.Repeat("x", 100)))
	result := c.Close(Outcome{})
	_, refusal := r.request(v5)
	r.maintain()
	state := r.State()
	lift()
	must(t, os.Rename(index+".aside", index))

	wantError(t, err, "it cannot be recorded: kuberelay cannot write its file: file too large")
	wantError(t, refusal, "no space left on device")
	wantError(t, state.Err, "no space left on device")
	equal(t, []any{c.seen()[stdout] == fits, result.Chain, state.Bytes}, []any{true, "", int64(len(c.content()))})
	c.wantEvents("o " + fits)
	equal(t, r.wantProblems().Running, 1)

	r.maintain()
	must(t, r.State().Err)
	r.run("again")
	equal(t, r.wantProblems().Checked, 2)
	files, err := os.ReadDir(r.path())
	must(t, err)
	if equal(t, len(files), 3); r.State().FreeBytes <= 0 {
		t.Errorf("state %+v", r.State())
	}
}
