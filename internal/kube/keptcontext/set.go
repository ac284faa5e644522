package keptcontext

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
)

// Set has the kept contexts of one configuration. A nil Set has none. Once all entries are added, it is safe for
// concurrent use.
type Set struct {
	saved   *savedContexts
	paths   []string            // of the kubeconfigs, in the configuration's order
	entries map[string][]*Entry // by path
}

// NewSet returns a Set without entries. Its contexts are saved beside each of the given files, and are read from
// beside the first that has them. Paths that are not absolute are ignored. Nothing is read before it is needed.
func NewSet(beside ...string) *Set {
	s := &Set{saved: new(savedContexts), entries: make(map[string][]*Entry)}
	for _, path := range beside {
		if filepath.IsAbs(path) {
			s.saved.files = append(s.saved.files, path+suffix)
		}
	}
	return s
}

// NewCachedSet is [NewSet] for a place in a cache directory, which nobody has configured. A [Saver] creates that
// directory. If it cannot be used, that is a problem only for a kubeconfig with several clusters or users.
func NewCachedSet(beside string) *Set {
	s := NewSet(beside)
	s.saved.cached = true
	return s
}

// MovedFrom names the files beside which an earlier configuration may have saved the contexts. These are read if the
// others have none, and a [Saver] deletes them.
func (s *Set) MovedFrom(beside ...string) {
	s.saved.former = slices.DeleteFunc(NewSet(beside...).saved.files, func(path string) bool {
		return isAbsent(path) || slices.Contains(s.saved.files, path)
	})
}

// Add adds an entry, such as "cluster prod", that names the kubeconfig at path.
func (s *Set) Add(name, path string) *Entry {
	path = filepath.Clean(path)
	shared := s.kubeconfig(path)
	if shared == nil {
		s.paths = append(s.paths, path)
		shared = &kubeconfig{path: path, saved: s.saved}
	}
	e := &Entry{name: name, path: path, shared: shared}
	s.entries[path] = append(s.entries[path], e)
	return e
}

// kubeconfig returns nil if no entry names path.
func (s *Set) kubeconfig(path string) *kubeconfig {
	if s == nil || len(s.entries[path]) == 0 {
		return nil
	}
	return s.entries[path][0].kubeconfig()
}

// Continue makes s share the contexts of the running configuration, in place of the saved ones. A reload that is
// rejected afterwards leaves no context of another kubeconfig behind.
func (s *Set) Continue(running *Set) {
	if s == nil {
		return
	}
	for path, entries := range s.entries {
		if shared := running.kubeconfig(path); shared != nil {
			for _, e := range entries {
				e.share(shared)
			}
		}
	}
}

// Equal reports whether both sets are for the same files and kubeconfigs, whatever they have read. With it, two loads of
// one configuration compare as equal in go-cmp.
func (s *Set) Equal(other *Set) bool {
	if s == nil || other == nil {
		return s == other
	}
	return slices.Equal(s.saved.files, other.saved.files) && slices.Equal(s.paths, other.paths)
}

// Kubeconfigs returns the paths that the entries name.
func (s *Set) Kubeconfigs() []string {
	if s == nil {
		return nil
	}
	return slices.Clone(s.paths)
}

// Damage returns why the saved contexts could not be read; nil if they could, or if no entry needs them.
func (s *Set) Damage() error {
	if s == nil || len(s.paths) == 0 {
		return nil
	}
	_, err := s.saved.read()
	return err
}

// Warnings names a damaged file, and each [Difference] with its remedy.
func (s *Set) Warnings() (all []string) {
	if err := s.Damage(); err != nil {
		all = append(all, err.Error()+"; kuberelay serve replaces it, unless a kubeconfig's context is in doubt")
	}
	for _, d := range s.Differences() {
		all = append(all, d.String()+": "+Remedy)
	}
	return all
}

// Difference is a kubeconfig whose current context is not the kept one.
type Difference struct{ Kubeconfig, Context, Current string }

// Remedy says how to end a [Difference] or a doubt.
const Remedy = "set kubeconfig.context for each cluster and credential that names this kubeconfig"

func (d Difference) String() string {
	return fmt.Sprintf("kuberelay stays with the context %.100q of %s, although the current context is %.100q", d.Context, d.Kubeconfig, d.Current)
}

// Differences returns the differences that the last reads have found. It reads no file.
func (s *Set) Differences() (all []Difference) {
	if s == nil {
		return nil
	}
	for _, path := range s.paths {
		if d := s.kubeconfig(path).difference(); d != nil {
			all = append(all, *d)
		}
	}
	return all
}

func (f *kubeconfig) difference() *Difference {
	s := f.lastRead()
	if s == nil || s.current == s.kept.Context {
		return nil
	}
	return &Difference{Kubeconfig: f.path, Context: s.kept.Context, Current: s.current}
}

// Compare reads the kubeconfig at path, and returns its difference, or a [*AmbiguousError]. It returns neither for a
// file that is no valid kubeconfig, or that no entry names.
func (s *Set) Compare(path string) (*Difference, error) {
	path = filepath.Clean(path)
	f := s.kubeconfig(path)
	if f == nil {
		return nil, nil
	}
	for _, e := range s.entries[path] {
		if _, err := e.Read(path); errors.As(err, new(*AmbiguousError)) {
			return nil, err
		}
	}
	return f.difference(), nil
}
