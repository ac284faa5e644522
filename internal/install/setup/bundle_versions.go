package setup

import (
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// versionNotes adds a host's present files and peers to its [history.Versions].
type versionNotes struct {
	*history.Versions
	first  bool      // the host has recorded no versions yet
	loaded time.Time // see [history.Record]
}

// newVersionNotes notes the versions that the host's process has loaded since the record was saved. A deployment tool
// or an operator may have given them to other hosts too. name is that of the log of the configuration file in dir.
func newVersionNotes(saved history.Record, dir, name string, loaded []admin.FileVersion) versionNotes {
	n := versionNotes{saved.Versions.Clone(), saved.Versions == nil, saved.Loaded}
	first := len(loaded)
	for first > 0 && !loaded[first-1].LoadedAt.Equal(saved.Loaded) {
		first--
	}
	for _, v := range loaded[first:] {
		n.loaded = v.LoadedAt
		if v.KeyFile == "" {
			n.note(n.Files, name, v.FileHash)
		} else if configdir.IsInside(dir, v.KeyFile) {
			key, _ := filepath.Rel(dir, v.KeyFile) // it is inside
			n.note(n.Files, key, v.FileHash)
		}
	}
	return n
}

// record returns the record with these notes.
func (n versionNotes) record(p history.Position) history.Record {
	return history.Record{Position: p, Versions: n.Versions, Loaded: n.loaded}
}

func (n versionNotes) note(logs history.Logs, name, hash string) {
	if n.first {
		logs[name] = logs[name].As(hash)
	} else {
		logs[name] = logs[name].With(hash)
	}
}

func (n versionNotes) noteHosts(own *config.Host) {
	present := map[string]string{own.Name: history.Hash([]byte(own.Address))}
	for _, p := range own.Peers {
		present[p.Name] = history.Hash([]byte(p.Address))
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(present)), maps.Keys(n.Hosts)) {
		n.note(n.Hosts, name, present[name])
	}
}

// noteVersions notes the versions of the bundle's files and hosts.
func noteVersions(b *hostbundle.Bundle, n versionNotes, cfg *config.Configuration) {
	n.note(n.Files, b.Config.Name, history.Hash(b.Config.Content))
	routine := configdir.RoutineFiles(b.ConfigDirectory, cfg)
	renewable := configdir.RenewableFiles(b.ConfigDirectory, cfg)
	for _, f := range b.Files {
		switch path := filepath.Join(b.ConfigDirectory, f.Name); {
		case routine[path]:
			delete(n.Files, f.Name)
		case renewable[path] != nil:
			n.Files[f.Name] = history.Log{}.As(history.Hash(f.Content))
		default:
			// A bundle can have a file in another form: see [withKeptContext].
			n.note(n.Files, f.Name, history.HashOfFile(path))
		}
	}
	for name, l := range n.Files {
		if !filestate.Exists(filepath.Join(b.ConfigDirectory, name)) && !slices.Contains(b.Damaged, name) {
			n.Files[name] = l.With(history.Absent)
		}
	}
	n.noteHosts(cfg.Host)
	n.Hosts[b.Name] = n.Hosts[b.Name].With(history.Hash([]byte(b.Address)))
}

// unsavedVersions returns what a sender sends in place of the noted versions, if it cannot save them. Receivers that
// had those would keep their files at its next update.
func unsavedVersions(saved, noted *history.Versions) *history.Versions {
	sent := saved.Clone()
	for name, l := range noted.Files {
		if sent.Files[name] == nil {
			sent.Files[name] = history.Log{}.As(l.Last().Hash)
		}
	}
	return sent
}

// loadedVersions returns the versions of a configuration's files that a process has loaded. running may be nil.
func loadedVersions(running *admin.ConfigStatus, configPath string) []admin.FileVersion {
	if running == nil || !filestate.SameFile(running.File, configPath) {
		return nil
	}
	return running.FileVersions
}

// noteReplaced records the version of the configuration file that a command has replaced: see [newVersionNotes].
func (e *configEdit) noteReplaced() {
	old := history.Hash(e.OldText)
	if history.HashOfFile(e.ConfigPath) == old {
		return
	}
	name := filepath.Base(e.ConfigPath)
	saved, _ := history.Read(e.Path) // an update warns of it
	if saved.Versions == nil || saved.Versions.Files[name] == nil {
		return
	}
	n := newVersionNotes(saved, e.Path, name, loadedVersions(e.Siblings.Running, e.ConfigPath))
	n.note(n.Files, name, old)
	_ = saveRecord(e.Path, e.Change.Owner, saved, n.record(saved.Position)) // at worst, another host keeps its file, and says so
}
