package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// recordingDirectory examines a directory that kuberelay creates if it is missing.
func recordingDirectory(f *findings, dir string) {
	first := filepath.Join(dir, "index")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		first = dir
	}
	if err := fileperm.Creatable(first); err != nil {
		f.fail("recordings", "let kuberelay's user write the directory: exec sessions cannot be recorded", "%v", err)
		return
	}
	f.ok("recordings", "%s can be written", dir)
}

// checkRecording checks that the running process can record exec sessions, if it has to.
func checkRecording(f *findings, s *admin.RecordingStatus) {
	switch {
	case s == nil:
	case s.Error == "":
		f.ok("shells", "exec sessions can be recorded in %s", s.Directory)
	case s.Blocks:
		f.fail("shells", recordingAdvice(s), "exec sessions are refused, as they cannot be recorded: %s", s.Error)
	default:
		f.fail("shells", recordingAdvice(s), "exec sessions run unrecorded: %s", s.Error)
	}
}

// recordingAdvice says what to do about the error in a status.
func recordingAdvice(s *admin.RecordingStatus) string {
	do := "let kuberelay's user write the directory, and check its disk"
	switch {
	case s.Cause == recording.CauseMissing:
		do = "put the directory back, or mount its disk"
	case s.Cause == recording.CauseQuota:
		do = "raise recording.maxTotalBytes, or lower recording.minAge, which protects young recordings, and reload"
	case s.Cause == recording.CauseLocked:
		do = "stop the other process, or give each its own recording.directory"
	case strings.Contains(s.Error, "no space"), strings.Contains(s.Error, "quota exceeded"):
		do = "free some space on its disk, or lower recording.maxTotalBytes or maxAge, and reload"
	}
	return do + ": it resumes by itself"
}

// withoutContradiction drops the finding that the directory can be written if the process cannot record.
func withoutContradiction(all []Finding) []Finding {
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Check == "shells" && f.Verdict == Failed }) {
		return all
	}
	return slices.DeleteFunc(all, func(f Finding) bool { return f.Check == "recordings" && f.Verdict == OK })
}
