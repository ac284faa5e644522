package configdir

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

// Siblings are the other configurations with which a configuration file may share files.
//
// Of the files that configure one instance, the original is the one that the running process has loaded, or else
// [MainConfig], beside the clusters' kubeconfigs or beside the file. The others are copies, such as backups and drafts.
type Siblings struct {
	File string
	all  []Sibling
	// Running is the configuration of the instance's process; nil if none responds.
	Running *admin.ConfigStatus
	// Original is the path of the original if File is known to be a copy, and "" otherwise.
	Original string
	// ambiguous is true if several files configure the instance, and any of them may be the original.
	ambiguous bool
}

// FindSiblings returns the siblings of a file whose content is cfg.
func FindSiblings(ctx context.Context, file string, cfg *config.Configuration) *Siblings {
	s := &Siblings{File: file, all: siblingsOf(file), Running: runningConfig(ctx, cfg.Admin.ControlSocket)}
	original, known := originalOf(file, cfg, cmp.Or(s.Running, new(admin.ConfigStatus)).File)
	isOriginal := known && filestate.SameFile(original.Path, file)
	if known && !isOriginal {
		s.Original = original.Path
		s.all = slices.Insert(s.all, 0, original) // it may be in another directory
	}
	for i := range s.all {
		other := &s.all[i]
		other.SameInstance = other.configures(cfg)
		other.isCopy = other.SameInstance && isOriginal && filepath.Base(other.Path) != MainConfig
		if other.SameInstance && !known {
			s.ambiguous = true
		}
	}
	return s
}

// originalOf returns the original of the instance that a file configures, which may be that file. loaded is the
// file of the running process, or "".
func originalOf(file string, cfg *config.Configuration, loaded string) (_ Sibling, known bool) {
	dir := filepath.Dir(file)
	var candidates []string
	if filepath.IsAbs(loaded) {
		candidates = append(candidates, loaded)
	}
	if loaded != "" { // in a container, the process may see the directory at another path
		candidates = append(candidates, filepath.Join(dir, filepath.Base(loaded)))
	}
	for _, home := range append(clusterDirectories(dir, cfg), dir) {
		candidates = append(candidates, filepath.Join(home, MainConfig))
	}
	for _, path := range candidates {
		if filestate.SameFile(path, file) {
			return Sibling{Path: file}, true
		}
		if other := readSibling(path); other.configures(cfg) {
			return other, true
		}
	}
	return Sibling{}, false
}

// clusterDirectories returns the directories of the clusters' kubeconfigs, unless one of those is in dir. A
// copy in another directory still names the kubeconfigs beside its original. But the service loads the configuration
// in [PackagedDirectory], even if that began as a copy.
func clusterDirectories(dir string, cfg *config.Configuration) (all []string) {
	if dir == PackagedDirectory || filestate.SameFile(dir, PackagedDirectory) {
		return nil
	}
	for i := range cfg.Clusters {
		path := cfg.Clusters[i].Kubeconfig.Path
		if filestate.SameFile(filepath.Dir(path), dir) {
			return nil
		}
		all = append(all, filepath.Dir(path))
	}
	slices.Sort(all)
	return slices.Compact(all)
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

// MayBeCopy reports whether another file is, or may be, the original.
func (s *Siblings) MayBeCopy() bool { return s.Original != "" || s.ambiguous }

// Find returns the first sibling that matches and is not known to be a copy, or nil.
func (s *Siblings) Find(matches func(Sibling) bool) *Sibling {
	for i, other := range s.all {
		if !other.isCopy && matches(other) {
			return &s.all[i]
		}
	}
	return nil
}

// CheckNotCopy returns an error if the file is known to be a copy. effect says what the command would do to the original.
func (s *Siblings) CheckNotCopy(effect string) error {
	if s.Original == "" {
		return nil
	}
	return fmt.Errorf("nothing was changed, because %s is a copy of %s, and this command would %s: run it with --config=%s",
		s.File, s.Original, effect, message.ShellWord(s.Original))
}

// CheckOverwrite returns an error if the file may be a copy, and the original uses one of paths.
func (s *Siblings) CheckOverwrite(paths ...string) error {
	if !s.MayBeCopy() {
		return nil
	}
	for _, path := range paths {
		user := s.Find(func(other Sibling) bool { return other.SameInstance && other.Uses(path) })
		switch {
		case user == nil:
			continue
		case s.ambiguous:
			return fmt.Errorf("nothing was changed, because this command would replace %s, which %s uses, and either that or %s may be the original: "+
				"move the copy to another directory, or start kuberelay if it is stopped", path, user.Path, s.File)
		case user.Path == s.Original:
			return s.CheckNotCopy("replace " + path)
		}
	}
	return nil
}
