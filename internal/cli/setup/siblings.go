package setup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// kuberelay init writes the configuration file mainConfig, by default into packagedDirectory.
const (
	mainConfig        = "config.yaml"
	packagedDirectory = "/etc/kuberelay"
)

// sibling is another YAML file in a configuration's directory, such as that of kuberelay@NAME.service.
type sibling struct {
	path string
	text []byte
	cfg  *config.Configuration // nil if the file is no valid configuration
	// files returns the files that cfg names. It is nil if cfg is.
	files func() filestate.Set
}

func siblingsOf(file string) (all []sibling) {
	dir := filepath.Dir(file)
	names, _ := fs.Glob(os.DirFS(dir), "*.y*ml") // the pattern is valid
	for _, name := range names {
		s := sibling{path: filepath.Join(dir, name)}
		if filestate.SameFile(s.path, file) {
			continue
		}
		s.text = contentOf(s.path)
		if cfg, err := config.Parse(s.text, s.path); err == nil {
			s.cfg = cfg
			s.files = sync.OnceValue(func() filestate.Set { return filestate.NewSet(sharedFiles(cfg)) })
		}
		all = append(all, s)
	}
	return all
}

// isCopyOf reports whether s configures the same instance as cfg, as a backup or a draft does. Two instances
// cannot share a control socket. The file that kuberelay init writes is the original, and never the copy.
func (s sibling) isCopyOf(cfg *config.Configuration) bool {
	if filepath.Base(s.path) == mainConfig || cfg.Admin.ControlSocket == "" {
		return false
	}
	if s.cfg != nil {
		return s.cfg.Admin.ControlSocket == cfg.Admin.ControlSocket
	}
	// The file may be in the middle of an edit.
	text := s.text
	if cfg.Host != nil {
		text = cfg.Host.Expand(textfile.Clean(text))
	}
	field := `(?m)^[^#\n]*\bcontrolSocket["']?\s*:\s*["']?` + regexp.QuoteMeta(cfg.Admin.ControlSocket) + `(["'\s,}]|$)`
	matched, _ := regexp.Match(field, text) // the pattern is invalid only for a path that is not UTF-8
	return matched
}

// uses reports whether s refers to a file in its directory.
func (s sibling) uses(path string) bool {
	if s.cfg != nil {
		return s.files().Contains(path)
	}
	// The file may be in the middle of an edit. A cluster's kubeconfig refers to its token.
	name := strings.TrimPrefix(path, filepath.Dir(s.path))
	kubeconfig := strings.TrimSuffix(name, ".token") + ".kubeconfig"
	return bytes.Contains(s.text, []byte(name)) || bytes.Contains(s.text, []byte(kubeconfig))
}

// containsFile is for a single question. A loop needs its own [filestate.Set].
func containsFile(paths []string, path string) bool { return filestate.NewSet(paths).Contains(path) }

// deleteFiles deletes files that the configuration in file no longer needs, unless a sibling uses them. A copy
// of the configuration does not preserve the files that old named, or a removed user's credential would stay.
func deleteFiles(file string, old *config.Configuration, paths []string) (deleted, warnings []string) {
	named := filestate.NewSet(sharedFiles(old))
	siblings := siblingsOf(file)
	for _, path := range paths {
		own := named.Contains(path)
		keeps := func(s sibling) bool {
			if own && s.isCopyOf(old) {
				return false
			}
			return s.uses(path)
		}
		if i := slices.IndexFunc(siblings, keeps); i >= 0 {
			if own {
				warnings = append(warnings, fmt.Sprintf("%s is kept, because %s uses it: do not revoke its credential while that instance needs it",
					path, siblings[i].path))
			}
			continue
		}
		_ = os.Remove(path + stagedSuffix) // only a killed command leaves this copy
		if err := os.Remove(path); err == nil {
			deleted = append(deleted, path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			warnings = append(warnings, fmt.Sprintf("%v: delete the file yourself", err))
		}
	}
	return deleted, warnings
}
