package setup

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// versionNotes adds a host's present files and peers to its [history.Versions].
type versionNotes struct {
	*history.Versions
	first bool // the host has recorded no versions yet
}

func newVersionNotes(saved *history.Versions) versionNotes {
	return versionNotes{saved.Clone(), saved == nil}
}

func (n versionNotes) note(logs history.Logs, name, hash string) {
	if n.first {
		logs[name] = logs[name].As(hash)
	} else {
		logs[name] = logs[name].With(hash)
	}
}

func (n versionNotes) noteHosts(own *config.Host) {
	present := map[string]string{own.Name: checksum([]byte(own.Address))}
	for _, p := range own.Peers {
		present[p.Name] = checksum([]byte(p.Address))
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(present)), maps.Keys(n.Hosts)) {
		n.note(n.Hosts, name, present[name])
	}
}

// hashOfFile returns the [history.Version.Hash] of a file.
func hashOfFile(path string) string {
	if !fileExists(path) {
		return history.Absent
	}
	return checksum(contentOf(path))
}

// notedVersions returns the saved versions, with those of the bundle's files and hosts. loaded is as for
// [history.Log.WithLoaded].
func (b *bundle) notedVersions(saved *history.Versions, cfg *config.Configuration, loaded []string) *history.Versions {
	n := newVersionNotes(saved)
	if !n.first {
		n.Files[b.Config.Name] = n.Files[b.Config.Name].WithLoaded(loaded)
	}
	n.note(n.Files, b.Config.Name, checksum(b.Config.Content))
	routine := routineFiles(b.ConfigDirectory, cfg)
	renewable := renewableFiles(b.ConfigDirectory, cfg)
	for _, f := range b.Files {
		switch path := filepath.Join(b.ConfigDirectory, f.Name); {
		case routine[path]:
			delete(n.Files, f.Name)
		case renewable[path] != nil:
			n.Files[f.Name] = history.Log{}.As(checksum(f.Content))
		default:
			// A bundle can have a file in another form: see [withKeptContext].
			n.note(n.Files, f.Name, hashOfFile(path))
		}
	}
	for name, l := range n.Files {
		if !fileExists(filepath.Join(b.ConfigDirectory, name)) && !slices.Contains(b.Damaged, name) {
			n.Files[name] = l.With(history.Absent)
		}
	}
	n.noteHosts(cfg.Host)
	n.Hosts[b.Name] = n.Hosts[b.Name].With(checksum([]byte(b.Address)))
	return n.Versions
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

// loadedHashes returns the hashes of the versions of a configuration file that a process has loaded, the oldest first.
// running may be nil.
func loadedHashes(running *admin.ConfigStatus, configPath string) []string {
	if running == nil || !filestate.SameFile(running.File, configPath) {
		return nil
	}
	return append(slices.Clone(running.EarlierFileHashes), running.FileHash)
}

// noteReplaced records the versions of the configuration file that a command has replaced. A deployment tool may have
// given one of them to other hosts too, which would keep it if this host did not know it.
func (e *configEdit) noteReplaced() {
	old := checksum(e.oldText)
	if hashOfFile(e.path) == old {
		return
	}
	name := filepath.Base(e.path)
	saved, _ := history.Read(e.dir) // an update warns of it
	if saved.Versions == nil || saved.Versions.Files[name] == nil {
		return
	}
	next := saved
	next.Versions = saved.Versions.Clone()
	next.Versions.Files[name] = next.Versions.Files[name].WithLoaded(loadedHashes(e.siblings.running, e.path)).With(old)
	_ = saveRecord(e.dir, e.disk.owner, saved, next) // at worst, such a host keeps its file, and says so
}
