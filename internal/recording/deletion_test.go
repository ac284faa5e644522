package recording

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// protect replaces a recording with a directory that has content, which even root cannot delete until allow is called.
func (r *rig) protect(name string) (allow func()) {
	must(r.t, os.Remove(r.path(name)))
	must(r.t, os.MkdirAll(r.path(name, "content"), 0o700))
	return func() { must(r.t, os.Remove(r.path(name, "content"))) }
}

func TestAFailedDeletionIsRetried(t *testing.T) {
	for name, restarts := range map[string]bool{"in one process": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Config{MaxAge: time.Hour})
				wantFiles := func(want map[string]bool) {
					t.Helper()
					r.maintain()
					r.maintain()
					must(t, r.State().Err) // sessions can still be recorded
					got, err := recordingFiles(r.path())
					must(t, err)
					equal(t, got, want)
				}
				allowFirst := r.protect(r.run("first").File())
				allowSecond := r.protect(r.run("second").File())
				r.run("third")
				time.Sleep(2 * time.Hour)
				r.maintain()
				wantError(t, r.State().Err, "id-001.cast")
				if restarts {
					r = r.restart()
				}
				wantFiles(map[string]bool{"id-001.cast": true, "id-002.cast": true})
				allowSecond()
				wantFiles(map[string]bool{"id-001.cast": true})
				allowFirst()
				wantFiles(map[string]bool{})
				r.wantProblems()
			})
		})
	}
}
