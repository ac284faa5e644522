package keptcontext

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Entry is a cluster or a credential that names a kubeconfig without a context. It is safe for concurrent use.
//
// The types of this package hold no funcs or atomic pointers, so that two loads of a configuration are deeply equal.
type Entry struct {
	name string // such as "cluster prod"; it is saved
	path string

	mu     sync.Mutex
	shared *kubeconfig // guarded by mu; [Set.Continue] replaces it
}

func (e *Entry) kubeconfig() *kubeconfig {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.shared
}

func (e *Entry) share(f *kubeconfig) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.shared = f
}

// kubeconfig is what the entries that name one file share, also across reloads.
type kubeconfig struct {
	path  string
	saved *savedContexts

	reading sync.Mutex // held while the file is read, so that an earlier content never replaces a later one

	mu   sync.Mutex
	last *state // guarded by mu; nil until a read has found the context
}

// state is what is known of a kubeconfig. It is immutable.
type state struct {
	kept    *record // nil: no context is kept yet, or lost is set
	lost    error   // why the saved context is not known
	current string  // the file's current-context when it last had the kept context

	elsewhere *record // while kept is nil, the record of an entry that has named another path before
}

func (f *kubeconfig) lastRead() *state {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

// update keeps an equal state, so that a [Saver] need only compare pointers.
func (f *kubeconfig) update(next *state) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !reflect.DeepEqual(f.last, next) {
		f.last = next
	}
}

// known returns the state of the last read, or else the saved one.
func (f *kubeconfig) known() state {
	if s := f.lastRead(); s != nil {
		return *s
	}
	records, err := f.saved.read()
	return state{kept: records[f.path], lost: err}
}

// AmbiguousError says why no context of a kubeconfig is certain to be the right one. It quotes only names.
type AmbiguousError struct{ path, reason string }

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("kubeconfig %s: %s: %s", e.path, e.reason, Remedy)
}

// Read reads the kubeconfig at path, and returns it with the kept context as its CurrentContext. If e is nil, or
// belongs to another path, the file's current context stays. No error quotes the file's content.
func (e *Entry) Read(path string) (*api.Config, error) {
	if e == nil || e.path != filepath.Clean(path) {
		return Load(path)
	}
	f := e.kubeconfig()
	f.reading.Lock()
	defer f.reading.Unlock()
	k, err := Load(path)
	if err != nil {
		return nil, err
	}
	known := f.known()
	if known.kept == nil {
		_, known.elsewhere = f.saved.recordOfEntry(e.name)
	}
	kept, doubt := known.choose(k, e.name)
	if doubt != "" {
		return nil, &AmbiguousError{path, doubt}
	}
	if kept == nil {
		return k, nil // the caller reports that it has no current context
	}
	f.update(&state{kept: kept, current: k.CurrentContext})
	k.CurrentContext = kept.Context
	return k, nil
}

// Load reads a kubeconfig as it is. Its error quotes nothing of the content.
func Load(path string) (*api.Config, error) {
	k, err := kubeconfigfile.LoadResolved(path)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, err
	}
	if err != nil { // not wrapped, because it may quote the file
		return nil, fmt.Errorf("%s is not a valid kubeconfig: check it with kubectl config view --kubeconfig=%s", path, message.ShellWord(path))
	}
	return k, nil
}

// choose returns the context of k for an entry, or why that is in doubt. It returns neither if there is no context
// to keep yet.
func (s state) choose(k *api.Config, entry string) (_ *record, doubt string) {
	current := k.Contexts[k.CurrentContext]
	switch {
	case s.kept == nil && (current == nil || k.CurrentContext == ""):
		return nil, ""
	case s.lost != nil && !isUnambiguous(k):
		return nil, fmt.Sprintf("it has several clusters or users, and kuberelay does not know which it has used, because %v", s.lost)
	case s.elsewhere != nil && k.Contexts[s.elsewhere.Context] != nil && !sameClusterAndUser(k.Contexts[s.elsewhere.Context], current):
		return nil, fmt.Sprintf("its current context is %.100q, but it also has the context %.100q, which the %s has used in another file",
			k.CurrentContext, s.elsewhere.Context, entry)
	case s.kept == nil:
		return recordOf(k, k.CurrentContext, []string{entry}), ""
	}
	name := s.kept.find(k)
	if name == "" {
		return nil, fmt.Sprintf("it no longer has the context %.100q, which kuberelay has used, and its current context %.100q may be "+
			"another cluster's or user's; add it again, with the cluster %.100q and the user %.100q, or choose another one",
			s.kept.Context, k.CurrentContext, s.kept.Cluster, s.kept.User)
	}
	entries := s.kept.Entries
	if !slices.Contains(entries, entry) {
		if !sameClusterAndUser(k.Contexts[name], current) {
			return nil, fmt.Sprintf("kuberelay uses its context %.100q, but its current context is %.100q, so the new %s may be meant for either",
				name, k.CurrentContext, entry)
		}
		entries = append(slices.Clone(entries), entry)
		slices.Sort(entries)
	}
	return recordOf(k, name, entries), ""
}
