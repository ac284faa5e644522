package setup

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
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

	// The following are set by [findSiblings].
	sameInstance bool // see [sibling.configures]
	isCopy       bool // the edited file is the original of this one; mainConfig is never taken for a copy
}

func siblingsOf(file string) (all []sibling) {
	dir := filepath.Dir(file)
	names, _ := fs.Glob(os.DirFS(dir), "*.y*ml") // the pattern is valid
	for _, name := range names {
		if path := filepath.Join(dir, name); !filestate.SameFile(path, file) {
			all = append(all, readSibling(path))
		}
	}
	return all
}

func readSibling(path string) sibling {
	s := sibling{path: path, text: filestate.Content(path)}
	if cfg, err := config.Parse(s.text, s.path); err == nil {
		s.cfg = cfg
		s.files = sync.OnceValue(func() filestate.Set { return filestate.NewSet(sharedFiles(cfg)) })
	}
	return s
}

// configures reports whether s is for the same instance as cfg, as a backup or a draft is. Two instances
// cannot share a control socket.
func (s sibling) configures(cfg *config.Configuration) bool {
	if cfg.Admin.ControlSocket == "" {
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

// mayHaveClient reports whether s has a client, or is an invalid file of the same instance.
func (s sibling) mayHaveClient(name string) bool {
	if s.cfg == nil {
		return s.sameInstance
	}
	return hasClient(s.cfg, name)
}

// containsFile is for a single question. A loop needs its own [filestate.Set].
func containsFile(paths []string, path string) bool { return filestate.NewSet(paths).Contains(path) }
