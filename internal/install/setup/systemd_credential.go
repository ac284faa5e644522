package setup

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// unitsDirectory has a directory for each running unit, with the secrets that systemd has passed to it.
const unitsDirectory = "/run/credentials/"

// systemctlTimeout bounds a query of systemd.
const systemctlTimeout = 5 * time.Second

// isFromSystemd reports whether systemd provides a file, read-only and only while the service runs.
func isFromSystemd(path string) bool { return strings.HasPrefix(path, unitsDirectory) }

// systemdCredential is a file that systemd provides.
type systemdCredential struct{ unit, name string }

// systemdCredentialAt returns the credential at a path for which [isFromSystemd] holds.
func systemdCredentialAt(path string) systemdCredential {
	unit, name, _ := strings.Cut(strings.TrimPrefix(path, unitsDirectory), "/")
	return systemdCredential{unit, name}
}

// source returns the file in the configuration's directory from which systemd loads the credential. It returns ""
// if the credential comes from elsewhere, or is encrypted.
func (c systemdCredential) source(ctx context.Context, dir string) string {
	source := filepath.Join(dir, "secrets", c.name)
	if !filestate.Exists(source) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	// systemctl show cannot print LoadCredential=.
	unit, err := exec.CommandContext(ctx, "systemctl", "cat", "--", c.unit).Output()
	if err != nil || isSamePath(c.loadedFrom(string(unit)), source) { // there may be no systemd to ask
		return source
	}
	return ""
}

// loadedFrom returns the path that the text of a unit and its drop-ins gives in LoadCredential=, or "". As in
// systemd, the last assignment wins, and an empty one resets the list.
func (c systemdCredential) loadedFrom(unit string) (path string) {
	for line := range strings.Lines(unit) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		name, from, _ := strings.Cut(strings.TrimSpace(value), ":")
		if name != "" && name != c.name {
			continue
		}
		switch key {
		case "LoadCredential":
			path = from
		case "LoadCredentialEncrypted":
			path = ""
		}
	}
	return path
}

// CanCheckStart reports whether a command can load a configuration's files as its daemon would. It cannot if a file
// exists only while the service runs, or if the secrets belong to another user, who is not known to run the daemon.
func CanCheckStart(file string, cfg *config.Configuration) bool {
	paths := configdir.SharedFiles(cfg)
	for _, c := range configdir.HostCertificates(cfg) {
		paths = append(paths, c.CertFile, c.KeyFile)
	}
	if slices.ContainsFunc(paths, isFromSystemd) {
		return false
	}
	owner := configdir.SecretsOwner(file, cfg)
	return owner == nil || owner.UID == os.Geteuid() || daemonuser.Of(file) != nil
}
