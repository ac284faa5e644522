package setup

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// statusTimeout bounds the query for the running process's configuration file.
const statusTimeout = 5 * time.Second

// siblings are the other configurations with which a configuration file may share files.
//
// Of the files that configure one instance, the original is the one that the running process has loaded, or else
// mainConfig. The others are copies, such as backups and drafts.
type siblings struct {
	file string
	all  []sibling
	// running is the configuration of the instance's process; nil if none responds.
	running *admin.ConfigStatus
	// original is the path of the original if file is known to be a copy, and "" otherwise.
	original string
	// ambiguous is true if several files configure the instance, and any of them may be the original.
	ambiguous bool
}

// findSiblings returns the siblings of a file whose content is cfg.
func findSiblings(ctx context.Context, file string, cfg *config.Configuration) *siblings {
	s := &siblings{file: file, all: siblingsOf(file), running: runningConfig(ctx, cfg.Admin.ControlSocket)}
	original, known := originalOf(file, cfg, cmp.Or(s.running, new(admin.ConfigStatus)).File)
	isOriginal := known && filestate.SameFile(original.path, file)
	if known && !isOriginal {
		s.original = original.path
		s.all = slices.Insert(s.all, 0, original) // it may be in another directory
	}
	for i := range s.all {
		other := &s.all[i]
		other.sameInstance = other.configures(cfg)
		other.isCopy = other.sameInstance && isOriginal && filepath.Base(other.path) != mainConfig
		if other.sameInstance && !known {
			s.ambiguous = true
		}
	}
	return s
}

// originalOf returns the original of the instance that a file configures, which may be that file. loaded is the
// file of the running process, or "".
func originalOf(file string, cfg *config.Configuration, loaded string) (_ sibling, known bool) {
	dir := filepath.Dir(file)
	var candidates []string
	if filepath.IsAbs(loaded) {
		candidates = append(candidates, loaded)
	}
	if loaded != "" { // in a container, the process may see the directory at another path
		candidates = append(candidates, filepath.Join(dir, filepath.Base(loaded)))
	}
	for _, path := range append(candidates, filepath.Join(dir, mainConfig)) {
		if filestate.SameFile(path, file) {
			return sibling{path: file}, true
		}
		if other := readSibling(path); other.configures(cfg) {
			return other, true
		}
	}
	return sibling{}, false
}

// runningConfig returns the configuration of the process at a control socket; nil if none responds.
func runningConfig(ctx context.Context, socket string) *admin.ConfigStatus {
	if socket == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	client := admin.NewClient(socket)
	defer client.Close()
	status, _ := client.Status(ctx)
	return status.Config
}

// mayBeCopy reports whether another file is, or may be, the original.
func (s *siblings) mayBeCopy() bool { return s.original != "" || s.ambiguous }

// find returns the first sibling that matches and is not known to be a copy, or nil.
func (s *siblings) find(matches func(sibling) bool) *sibling {
	for i, other := range s.all {
		if !other.isCopy && matches(other) {
			return &s.all[i]
		}
	}
	return nil
}

// checkNotCopy returns an error if the file is known to be a copy. effect says what the command would do to the original.
func (s *siblings) checkNotCopy(effect string) error {
	if s.original == "" {
		return nil
	}
	return fmt.Errorf("nothing was changed, because %s is a copy of %s, and this command would %s: run it with --config=%s",
		s.file, s.original, effect, message.ShellWord(s.original))
}

// checkOverwrite returns an error if the file may be a copy, and the original uses one of paths.
func (s *siblings) checkOverwrite(paths ...string) error {
	if !s.mayBeCopy() {
		return nil
	}
	for _, path := range paths {
		user := s.find(func(other sibling) bool { return other.sameInstance && other.uses(path) })
		switch {
		case user == nil:
			continue
		case s.ambiguous:
			return fmt.Errorf("nothing was changed, because this command would replace %s, which %s uses, and either that or %s may be the original: "+
				"move the copy to another directory, or start kuberelay if it is stopped", path, user.path, s.file)
		case user.path == s.original:
			return s.checkNotCopy("replace " + path)
		}
	}
	return nil
}
