package setup

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/history"
)

// digest identifies the files of a bundle that an older copy must not replace. It leaves out what changes by routine,
// and what a receiver protects by itself: the host's certificates, and the lifetime of a cluster's token. It also
// leaves out the peers, or a host that has missed only the join of another could not take over.
func (b *bundle) digest(cfg *config.Configuration) string {
	var certificates, tokens []string
	for _, c := range hostCertificates(cfg) {
		certificates = append(certificates, c.certFile, c.keyFile)
	}
	for i := range cfg.Clusters {
		_, token := clusterFiles(b.ConfigDirectory, entryName(&cfg.Clusters[i]))
		tokens = append(tokens, token)
	}
	sum := sha256.New()
	fmt.Fprintln(sum, checksum(b.Config.Content))
	for _, f := range slices.SortedFunc(slices.Values(b.Files), func(a, b bundleFile) int { return cmp.Compare(a.Name, b.Name) }) {
		path := filepath.Join(b.ConfigDirectory, f.Name)
		if slices.Contains(tokens, path) {
			f.Content = withoutLifetime(f.Content)
		}
		if !slices.Contains(certificates, path) {
			fmt.Fprintln(sum, checksum(f.Content), f.Name)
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

// stateWith returns the state of the host whose configuration is in dir, and whose files have a digest.
func stateWith(dir, digest string) (_ history.State, warnings []string) {
	h, err := history.Read(dir)
	if err != nil {
		warnings = []string{err.Error()}
	}
	return history.State{Digest: digest, History: h}, warnings
}

// state returns the state of a host that may have lost files, which a bundle would restore.
func (f hostFiles) state() (_ history.State, warnings []string) {
	b := emptyBundle(f.path, f.text, f.cfg)
	if b.addFiles(f.cfg, nil) != nil {
		return stateWith(b.ConfigDirectory, "")
	}
	return stateWith(b.ConfigDirectory, b.digest(f.cfg))
}

// addHistory records a change of the bundle's files in this host's history, and adds that to the bundle.
func (b *bundle) addHistory(cfg *config.Configuration) (warnings []string) {
	state, damaged := stateWith(b.ConfigDirectory, b.digest(cfg))
	state.History, warnings = extendHistory(filepath.Join(b.ConfigDirectory, b.Config.Name), cfg, state.History, state.Next())
	b.Sender = &state
	return append(damaged, warnings...)
}

// extendHistory replaces the saved history by a longer one, and returns the history to send. If it cannot write, that
// is the saved one: receivers that had the longer one would refuse this host's next update.
func extendHistory(configPath string, cfg *config.Configuration, saved, next history.History) (_ history.History, warnings []string) {
	if len(next) == len(saved) {
		return saved, nil
	}
	if warnings = saveHistory(filepath.Dir(configPath), secretsOwner(configPath, cfg), next); warnings != nil {
		return saved, warnings
	}
	return next, nil
}

// saveHistory replaces the history in a directory. The file is private, because its IDs are derived from secrets.
func saveHistory(dir string, owner *Owner, h history.History) (warnings []string) {
	path := filepath.Join(dir, history.File)
	var err error
	if len(h) > 0 {
		err = saveFile(owner, path, true, h.Encode())
	} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return []string{fmt.Sprintf("the update is not recorded in %s, so an older copy of a host could undo it: %v", path, err)}
	}
	return nil
}

// checkHistory returns an error if a bundle would undo an update that this host has taken. A bundle of an earlier
// release has no history, and passes.
func (r *renewal) checkHistory(b *bundle) error {
	own, warnings := hostFiles{r.Config, r.text, r.old}.state()
	r.Warnings = append(r.Warnings, warnings...)
	if b.Sender == nil || b.Force || !b.Sender.WouldUndo(own) {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the bundle lacks updates that this host has taken; the last is of %s. "+
		"Its sender may have been restored from a backup: see docs/changes.md#if-an-update-is-refused. "+
		"To undo those updates on purpose, delete %s here, and try again", own.History.LastUpdate(), filepath.Join(r.dir, history.File))
}

// history returns the history of a host that has installed the bundle. It is empty if the sender runs an earlier
// release, because nobody knows which updates its files include.
func (b *bundle) history() history.History {
	if b.Sender == nil {
		return nil
	}
	return b.Sender.History
}
