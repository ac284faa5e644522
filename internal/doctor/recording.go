package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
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

// withoutContradiction drops the finding that the directory can be written if the process cannot record.
func withoutContradiction(all []Finding) []Finding {
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Check == "shells" && f.Verdict == Failed }) {
		return all
	}
	return slices.DeleteFunc(all, func(f Finding) bool { return f.Check == "recordings" && f.Verdict == OK })
}
