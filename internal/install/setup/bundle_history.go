package setup

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
)

// digestOf identifies the files of a bundle that an older copy must not replace. It leaves out what changes by routine,
// and what a receiver protects by itself: the host's certificates, and the lifetime of a cluster's token. It also
// leaves out the peers, or a host that has missed only the join of another could not take over.
func digestOf(b *hostbundle.Bundle, cfg *config.Configuration) string {
	tokens := configdir.ClusterTokens(b.ConfigDirectory, cfg)
	routine := configdir.RoutineFiles(b.ConfigDirectory, cfg)
	sum := sha256.New()
	fmt.Fprintln(sum, history.Hash(b.Config.Content))
	for _, f := range slices.SortedFunc(slices.Values(b.Files), func(a, b hostbundle.File) int { return cmp.Compare(a.Name, b.Name) }) {
		path := filepath.Join(b.ConfigDirectory, f.Name)
		if tokens[path] {
			f.Content = withoutLifetime(f.Content)
		}
		if tokens[path] || !routine[path] {
			fmt.Fprintln(sum, history.Hash(f.Content), f.Name)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// withoutLifetime returns a text that is the same for all tokens of which [renewal.addToken] keeps the one that lasts
// longest.
func withoutLifetime(token []byte) []byte {
	c := claimsOf(string(token))
	if c.Subject == "" || c.Expiry == 0 {
		return token
	}
	return []byte(c.accountUID() + " " + c.header.KeyID)
}

// digest returns the [history.State.Digest] of a host.
func (f hostFiles) digest(d damage) string {
	b := emptyBundle(f.path, f.text, f.cfg)
	if addFiles(b, f.cfg, nil, d) != nil {
		return ""
	}
	return digestOf(b, f.cfg)
}

// state returns the state of a host that may have lost files, which a bundle would restore.
func (f hostFiles) state() (_ history.State, warnings []string) {
	saved, warnings := readRecord(filepath.Dir(f.path))
	return history.State{Digest: f.digest(findDamage(f.path, f.cfg)), Position: saved.Position}, warnings
}

func readRecord(dir string) (_ history.Record, warnings []string) {
	saved, err := history.Read(dir)
	if err != nil {
		warnings = []string{err.Error()}
	}
	return saved, warnings
}

// addHistory records the bundle's files as an update of this host, and adds the record to the bundle. If it cannot
// write, it adds the saved one: receivers that had the new one would refuse this host's next update. running may be nil.
func addHistory(b *hostbundle.Bundle, f hostFiles, running *admin.ConfigStatus) (warnings []string) {
	saved, damaged := readRecord(b.ConfigDirectory)
	digest := digestOf(b, f.cfg)
	notes := newVersionNotes(saved, b.ConfigDirectory, b.Config.Name, loadedVersions(running, f.path))
	noteVersions(b, notes, f.cfg)
	next := notes.record(saved.Position).WithHistory(history.State{Digest: digest, Position: saved.Position}.Next())
	if warnings = saveRecord(b.ConfigDirectory, configdir.SecretsOwner(f.path, f.cfg), saved, next); warnings != nil {
		next = history.Record{Position: saved.Position, Versions: unsavedVersions(saved.Versions, next.Versions)}
	}
	b.Sender = &history.State{Digest: digest, History: next.History}
	b.Versions = next.Versions
	return append(damaged, warnings...)
}

// saveRecord replaces the saved record in a directory, if the next one differs. The file is private, because its IDs
// and hashes are derived from secrets.
func saveRecord(dir string, owner *filechange.Owner, saved, next history.Record) (warnings []string) {
	path := filepath.Join(dir, history.File)
	var err error
	switch text := next.Encode(); {
	case len(next.History) == 0 && next.Versions == nil:
		if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	case !bytes.Equal(text, saved.Encode()):
		err = filechange.Save(owner, path, true, text)
	}
	if err != nil {
		return []string{fmt.Sprintf("the update is not recorded in %s, so an older copy of a host could undo it: %v", path, err)}
	}
	return nil
}

// refuseOlder returns the error for a bundle that would undo an update that this host has taken.
func (r *renewal) refuseOlder() error {
	return fmt.Errorf("nothing was changed, because the bundle lacks updates that this host has taken; the last is of %s. "+
		"Its sender may have been restored from a backup: see docs/recovery.md#if-an-update-is-refused. "+
		"To undo those updates on purpose, delete %s here, and try again", r.saved.LastUpdate(), filepath.Join(r.dir, history.File))
}

// recordOf returns the sender's record, or as much of it as the bundle has.
func recordOf(b *hostbundle.Bundle) history.Record {
	if b.Sender == nil {
		return history.Record{}
	}
	return history.Record{History: b.Sender.History, Versions: b.Versions}
}

// firstRecord returns the record of a host that has joined with the bundle, and has its files in dir.
func firstRecord(b *hostbundle.Bundle, dir string) history.Record {
	first := recordOf(b)
	if first.Versions == nil {
		return first
	}
	first.Versions = first.Versions.Clone()
	for name, l := range first.Versions.Files {
		first.Versions.Files[name] = l.As(history.HashOfFile(filepath.Join(dir, name)))
	}
	return first
}
