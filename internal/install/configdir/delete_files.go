package configdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Deletion says what became of the files that a configuration no longer needs.
type Deletion struct {
	// Deleted are the paths of the files that were deleted.
	Deleted []string
	// Undecided are the paths of those that are kept, because it is unknown which configuration file is the original.
	Undecided []string
}

// DeleteFiles deletes files that the configuration no longer needs, unless a sibling uses them. A copy
// of the configuration does not preserve the files that old named, or a removed user's credential would stay.
// mayDelete, unless nil, has the last word.
func (s *Siblings) DeleteFiles(old *config.Configuration, paths []string, mayDelete func(path string) bool) (d Deletion, warnings []string) {
	named := filestate.NewSet(SharedFiles(old))
	for _, path := range paths {
		usesIt := func(other Sibling) bool { return other.Uses(path) }
		if !named.Contains(path) && slices.ContainsFunc(s.all, usesIt) {
			continue
		}
		if user := s.Find(usesIt); user != nil {
			warnings = append(warnings, s.describeKept(path, user))
			if s.ambiguous && user.SameInstance {
				d.Undecided = append(d.Undecided, path)
			}
			continue
		}
		if mayDelete != nil && !mayDelete(path) {
			continue
		}
		target := linkTarget(path)
		_ = os.Remove(path + filechange.StagedSuffix) // only a killed command leaves this copy
		switch err := os.Remove(path); {
		case errors.Is(err, fs.ErrNotExist):
			// An earlier command has deleted it.
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("%v: delete the file yourself", err))
		case target != "": // it may be the user's own file
			warnings = append(warnings, fmt.Sprintf("%s was a symbolic link, and only the link is removed: "+
				"its target %s may contain a secret, so delete that unless it is needed elsewhere", path, target))
		default:
			d.Deleted = append(d.Deleted, path)
		}
	}
	return d, warnings
}

// describeKept says why a file is not deleted.
func (s *Siblings) describeKept(path string, user *Sibling) string {
	advice := "do not revoke its credential while that instance needs it"
	switch {
	case user.SameInstance && s.ambiguous:
		advice = "no running kuberelay names either file, so that one may be the original"
	case user.SameInstance:
		advice = "delete it once that file no longer does"
	}
	return fmt.Sprintf("%s is kept, because %s uses it: %s", path, user.Path, advice)
}

// linkTarget returns the file to which a symbolic link leads; "" if path is no link, or leads to no file.
func linkTarget(path string) string {
	if _, err := os.Readlink(path); err != nil {
		return ""
	}
	target, _ := filepath.EvalSymlinks(path)
	return target
}
