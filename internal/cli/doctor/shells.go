package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// recordingDirectory examines a directory that kuberelay creates if it is missing.
func recordingDirectory(f *findings, dir string) {
	first := filepath.Join(dir, "index")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		first = dir
	}
	if err := fileperm.Creatable(first); err != nil {
		f.fail("recordings", ownUser+": shells cannot be recorded", "%v", err)
		return
	}
	f.ok("recordings", "%s can be written", dir)
}

// recordedShells says whether the running process can record shells; nothing if it need not.
func recordedShells(f *findings, s *admin.RecordingStatus) {
	const do = "put the directory back, free some space, or raise recording.maxTotalBytes: it resumes by itself"
	switch {
	case s == nil:
	case s.Error == "":
		f.ok("shells", "shells can be recorded in %s", s.Directory)
	case s.Blocks:
		f.fail("shells", do, "shells are refused, as they cannot be recorded: %s", s.Error)
	default:
		f.fail("shells", do, "shells run without a record: %s", s.Error)
	}
}
