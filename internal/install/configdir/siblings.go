package configdir

import (
	"bytes"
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

// Sibling is another YAML file in a configuration's directory, such as that of kuberelay@NAME.service.
type Sibling struct {
	Path   string
	text   []byte
	Config *config.Configuration // nil if the file is no valid configuration
	// files returns the files that Config names. It is nil if Config is.
	files func() filestate.Set

	// The following are set by [FindSiblings].
	SameInstance bool // see [Sibling.configures]
	isCopy       bool // the edited file is the original of this one; [MainConfig] is never taken for a copy
}

func siblingsOf(file string) (all []Sibling) {
	dir := filepath.Dir(file)
	names, _ := fs.Glob(os.DirFS(dir), "*.y*ml") // the pattern is valid
	for _, name := range names {
		if path := filepath.Join(dir, name); !filestate.SameFile(path, file) {
			all = append(all, readSibling(path))
		}
	}
	return all
}

func readSibling(path string) Sibling {
	s := Sibling{Path: path, text: filestate.Content(path)}
	if cfg, err := config.Parse(s.text, s.Path); err == nil {
		s.Config = cfg
		s.files = sync.OnceValue(func() filestate.Set { return filestate.NewSet(SharedFiles(cfg)) })
	}
	return s
}

// configures reports whether s is for the same instance as cfg, as a backup or a draft is. Two instances
// cannot share a control socket.
func (s Sibling) configures(cfg *config.Configuration) bool {
	if cfg.Admin.ControlSocket == "" {
		return false
	}
	if s.Config != nil {
		return s.Config.Admin.ControlSocket == cfg.Admin.ControlSocket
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

// Uses reports whether s refers to a file in its directory.
func (s Sibling) Uses(path string) bool {
	if s.Config != nil {
		return s.files().Contains(path)
	}
	// The file may be in the middle of an edit. A cluster's kubeconfig refers to its token.
	name := strings.TrimPrefix(path, filepath.Dir(s.Path))
	kubeconfig := strings.TrimSuffix(name, ".token") + ".kubeconfig"
	return bytes.Contains(s.text, []byte(name)) || bytes.Contains(s.text, []byte(kubeconfig))
}

// MayHaveClient reports whether s has a client, or is an invalid file of the same instance.
func (s Sibling) MayHaveClient(name string) bool {
	if s.Config == nil {
		return s.SameInstance
	}
	return slices.ContainsFunc(s.Config.Clients, func(c config.Client) bool { return c.Name == name })
}
