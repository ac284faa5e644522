package setup

import (
	"bytes"
	"maps"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// This file keeps the [history.Record] of a host that installs a bundle.

// noteOwnFiles notes the versions that this host has before the bundle is installed.
func (r *renewal) noteOwnFiles() {
	paths := append(configdir.BundledPaths(r.dir, r.old), r.Config)
	for name := range r.sent.Files {
		paths = append(paths, r.pathOf(name))
	}
	routine := configdir.RoutineFiles(r.dir, r.old)
	for _, path := range paths {
		name := r.nameOf(path)
		isVersioned := filepath.IsLocal(name) && !routine[path] && (r.renewable[path] == nil || r.own.first)
		if isVersioned && r.damage[path] == nil {
			r.own.note(r.own.Files, name, history.HashOfFile(path))
		}
	}
	r.own.noteHosts(r.old.Host)
}

// noteTakenFiles takes the sender's log of each file that now is as the sender's. It reports whether this host has, or
// has had, all of the bundle's files.
func (r *renewal) noteTakenFiles() (hasAll bool) {
	for _, f := range r.files { // such as a kubeconfig that has only got the bundle's CAs
		name := r.nameOf(f.Path)
		isSendersVersion := r.sent.Files[name] != nil && bytes.Equal(f.Content, r.content[f.Path])
		if r.own.Files[name] != nil && !isSendersVersion {
			r.own.Files[name] = r.own.Files[name].As(history.Hash(f.Content))
		}
	}
	if r.received.Force && r.WithConfig { // the sender has never had what it has no log of
		maps.DeleteFunc(r.own.Files, func(name string, _ history.Log) bool { return !filestate.Exists(r.pathOf(name)) })
	}
	hasAll = true
	for name, sent := range r.sent.Files {
		path := r.pathOf(name)
		want := history.Absent
		if content, inBundle := r.content[path]; inBundle {
			want = history.Hash(content)
		}
		switch {
		case history.HashOfFile(path) == want:
			r.own.Files[name] = r.merged(r.own.Files[name], sent).As(want)
		case want != history.Absent && !r.hasSendersVersion(path):
			hasAll = false
		}
	}
	return hasAll
}

func (c *comparison) merged(own, sent history.Log) history.Log {
	if c.overwrite {
		return sent
	}
	return own.Merge(sent)
}

// saveUpdate records what this host has taken from a bundle.
func (r *renewal) saveUpdate(b *hostbundle.Bundle) {
	next := r.own.record(r.saved.Position)
	hasAll := r.noteTakenFiles()
	isShared := func(f filechange.Replacement) bool { return b.Versions == nil || r.sent.Files[r.nameOf(f.Path)] != nil }
	switch {
	case r.WithConfig && b.Versions == nil: // nobody knows which versions the sender's files include
		next = recordOf(b)
	case b.Sender == nil:
		// Nor which updates.
	case hasAll && b.Versions != nil, r.WithConfig && b.Force:
		next.Position = recordOf(b).Position
	case slices.ContainsFunc(slices.Concat(r.files, r.created), isShared) && b.Sender.History.Last().ID != next.History.Last().ID:
		next.Partial = b.Sender.History.Last()
	}
	r.Warnings = append(r.Warnings, saveRecord(r.dir, configdir.SecretsOwner(r.Config, r.cfg), r.saved, next)...)
}
