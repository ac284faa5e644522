package setup

import (
	"bytes"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// comparison decides which of a receiver's files a bundle may replace: those whose version the sender has had.
type comparison struct {
	saved history.Record    // the receiver's
	own   versionNotes      // the saved versions, with the present ones
	sent  *history.Versions // empty from a sender that records none
	// content has the bundle's files and its configuration, by path, as this host would store them.
	content map[string][]byte
	damage  damage
	// renewable is as from [configdir.RenewableFiles], for the configuration that the host has afterwards.
	renewable map[string][]string

	// updated has the receiver's files if all are those of its last update, which the sender has too.
	updated map[string]bool
	// otherUsers has the stored credentials that the sender has for other people than the configuration that stays.
	otherUsers map[string]bool

	// overwrite is true with --force, and if either host has no versions to compare.
	overwrite bool
	// behind is true if the sender lacks an update of the receiver, and ahead if it is known to have a later one.
	behind, ahead bool
}

// compare sets the renewal's comparison, except for what depends on the configuration that is taken.
func (r *renewal) compare(b *hostbundle.Bundle) {
	c := &r.comparison
	var warnings []string
	c.saved, warnings = readRecord(r.dir)
	r.Warnings = append(r.Warnings, warnings...)
	if warnings != nil { // with empty logs, the host keeps each content that the sender has never had
		c.saved.Versions = new(history.Versions)
	}
	c.own = newVersionNotes(c.saved, r.dir, b.Config.Name, loadedVersions(r.siblings.Running, r.Config))
	c.sent = b.Versions.Clone()
	c.overwrite = b.Force || b.Versions == nil || c.own.first
	c.content = map[string][]byte{r.Config: b.Config.Content}
	for _, f := range b.Files {
		c.content[filepath.Join(r.dir, f.Name)] = r.old.Host.Expand(f.Content) // a kubeconfig names other files
	}
	c.damage = findDamage(r.Config, r.old)
	if b.Sender != nil {
		own := history.State{Digest: hostFiles{r.Config, r.text, r.old}.digest(c.damage), Position: c.saved.Position}
		c.behind = !b.Force && b.Sender.WouldUndo(own)
		c.ahead = b.Force || !c.own.first && b.Sender.IsAheadOf(own.Position)
		if own.IsUnchanged() {
			c.updated = setOf(append(configdir.BundledPaths(r.dir, r.old), r.Config))
		}
	}
}

// nameOf returns the name of a file's log.
func (r *renewal) nameOf(path string) string {
	if path == r.Config {
		return r.received.Config.Name
	}
	name, _ := filepath.Rel(r.dir, path) // both are absolute
	return name
}

func (r *renewal) pathOf(name string) string {
	if name == r.received.Config.Name {
		return r.Config
	}
	return filepath.Join(r.dir, name)
}

// ownLog returns the log of a file, up to the version that it has now.
func (r *renewal) ownLog(path string) history.Log {
	return r.own.Files[r.nameOf(path)].With(history.HashOfFile(path))
}

// isUnsent reports whether a file has a version that the sender has never had. That may be its absence.
func (r *renewal) isUnsent(path string) bool {
	if r.overwrite || r.damage[path] != nil {
		return false
	}
	sent := r.sent.Files[r.nameOf(path)]
	own := r.ownLog(path)
	if r.updated[path] && !sent.IsRelatedTo(own) { // the sender took that update before it began to record versions
		return false
	}
	return !sent.Includes(own)
}

// hasEdit reports whether a file of the bundle must not replace this host's, which a person or a command has changed.
// The sender has no log of the files that each update replaces.
func (r *renewal) hasEdit(path string) bool {
	current := filestate.Content(path)
	next := r.content[path]
	switch {
	case r.sent.Files[r.nameOf(path)] == nil, r.renewable[path] != nil:
		return false
	case bytes.Equal(current, next), len(bytes.TrimSpace(current)) == 0: // a killed command can leave an empty file
		return false
	case usercred.IsFile(path) && (isCutShort(current, next) || hasExpired(current) && !hasExpired(next)):
		return false
	}
	return r.isUnsent(path)
}

// wasRemoved reports whether this host has deleted a file, and the sender has not. A cluster's token has no log, and goes
// with its kubeconfig.
func (r *renewal) wasRemoved(path string) bool {
	if cluster, isToken := strings.CutSuffix(filepath.Base(path), ".token"); isToken {
		path, _ = configdir.ClusterFiles(r.dir, cluster)
	}
	return !filestate.Exists(path) && r.isUnsent(path)
}

// hasSendersVersion reports whether a file has, or has had, the bundle's content.
func (r *renewal) hasSendersVersion(path string) bool {
	own := r.ownLog(path)
	return own.Includes(r.sent.Files[r.nameOf(path)]) && own.HasContent(history.Hash(r.content[path]))
}

// whyStays says why this host's copy of a renewable file stays; "" if the bundle's replaces it. The files of one
// credential stay together. A longer lifetime is no reason to keep a credential, which may have been revoked.
func (r *renewal) whyStays(path string) string {
	files := r.renewable[path]
	isUnusable := func(path string) bool {
		return r.damage[path] != nil || isCutShort(filestate.Content(path), r.content[path])
	}
	isChanged := func(path string) bool {
		base := r.own.Files[r.nameOf(path)]
		return r.content[path] != nil && base.Last().Hash != history.Hash(r.content[path])
	}
	expiredHere := slices.ContainsFunc(files, func(path string) bool { return hasExpired(filestate.Content(path)) })
	expiredThere := slices.ContainsFunc(files, func(path string) bool { return hasExpired(r.content[path]) })
	switch {
	case files == nil, slices.ContainsFunc(files, isUnusable), expiredHere && !expiredThere:
		return ""
	case expiredThere && !expiredHere:
		return "the bundle's credential has expired: renew that on the host with the CA key"
	case r.overwrite, slices.ContainsFunc(files, isChanged):
		return ""
	}
	return "it was replaced on this host, and has not changed on the sender"
}

const cutShortFailure = "%s is kept, because the sender's copy is cut short: restore that from this host"

// hasWholeToken reports whether the bundle has only the beginning of this host's file with a token. No check of the
// sender's can tell that from a whole token.
func (r *renewal) hasWholeToken(path string) bool {
	return !r.received.Force && r.damage[path] == nil && isCutShort(r.content[path], filestate.Content(path))
}

// findOtherUsers compares the configuration that stays with the bundle's. It returns the clients that only this host
// has. A name may have gone to another person, whose stored credential the former one must not get.
func (r *renewal) findOtherUsers(next *config.Configuration) (onlyHere []string) {
	matches := make(map[string][]identify.Match, len(next.Clients))
	for i := range next.Clients {
		matches[next.Clients[i].Name] = next.Clients[i].Match
	}
	credentials := make(map[string]bool)
	for i := range r.old.Clients {
		c := &r.old.Clients[i]
		if reflect.DeepEqual(c.Match, matches[c.Name]) {
			continue
		}
		onlyHere = append(onlyHere, c.Name)
		for j := range c.Grants {
			credentials[c.Grants[j].Credential] = true
		}
	}
	r.otherUsers = make(map[string]bool)
	for i := range r.old.Credentials {
		if c := &r.old.Credentials[i]; credentials[c.Name] && c.Kubeconfig != nil && usercred.IsFile(c.Kubeconfig.Path) {
			r.otherUsers[c.Kubeconfig.Path] = true
		}
	}
	return onlyHere
}

// keep records that a file stays as it is, although the sender's differs.
func (r *renewal) keep(path string) {
	if !slices.Contains(r.Kept.Files, path) {
		r.Kept.Files = append(r.Kept.Files, path)
	}
}

// mayDelete reports whether the sender has had a file that is no longer needed. Otherwise the file is kept.
func (r *renewal) mayDelete(path string) bool {
	isClustersToken := filepath.Ext(path) == ".token"
	if isClustersToken || len(filestate.Content(path)) == 0 || !r.isUnsent(path) {
		return true
	}
	r.keep(path)
	return false
}
