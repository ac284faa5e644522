package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ownUser is the advice if this user lacks a permission that kuberelay's user
// may have.
const ownUser = "give the directory to kuberelay's user, or run this as that user"

// files examines the files that kuberelay reads and writes on this host.
func (d *doctor) files(cfg *config.Configuration) []Finding {
	f := &findings{of: "this host"}
	secrets(f, cfg)
	if path := cfg.Admin.ControlSocket; path != "" {
		socketDirectory(f, "control-socket", path)
	}
	if path := cfg.Audit.File; path != "" {
		writable(f, "audit", path, "requests are refused while no event can be written (onFailure: block or block-all)")
	}
	if dir := cfg.Recording.Directory; dir != "" {
		recordingDirectory(f, dir)
	}
	if path := cfg.StateFile; path != "" {
		if _, err := decision.ReadState(path); err != nil && !errors.Is(err, fs.ErrPermission) {
			f.fail("state", "correct it: kuberelay does not start with it", "%v", err)
		} else {
			writable(f, "state", path, "operators' decisions would be lost when the process ends")
		}
	}
	return f.list
}

// secrets examines the files that only kuberelay's user should read.
func secrets(f *findings, cfg *config.Configuration) {
	var paths []string
	for i := range cfg.Clusters {
		paths = append(paths, auth.CredentialConfig{Kubeconfig: &cfg.Clusters[i].Kubeconfig}.Files()...)
	}
	for _, c := range cfg.Credentials {
		paths = append(paths, c.Files()...)
	}
	for _, l := range cfg.Listeners {
		if l.TLS != nil {
			paths = append(paths, l.TLS.KeyFile)
		}
	}
	paths = append(paths, cfg.Gossip.SecretKeyFiles...)
	slices.Sort(paths)
	paths = slices.Compact(paths)
	good := 0
	for _, path := range paths {
		if err := readableSecret(path); err != nil {
			f.fail("secret-files", "let kuberelay's user read it, and nobody else", "%v", err)
			continue
		}
		good++
	}
	if good == len(paths) && good > 0 {
		f.ok("secret-files", "%s with secrets, each readable only by its owner", message.Count(good, "file"))
	}
}

// readableSecret refuses a file that package fileperm refuses, or that cannot be
// opened.
func readableSecret(path string) error {
	if err := fileperm.Secret(path); err != nil { // first, because opening a named pipe blocks
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return file.Close()
}

// socketDirectory examines the directory of a Unix socket.
func socketDirectory(f *findings, check, socket string) {
	directory := filepath.Dir(socket)
	info, err := os.Stat(directory)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.warn(check, "create it, or have systemd do that (RuntimeDirectory=)", "directory %s is missing", directory)
	case err != nil:
		f.fail(check, ownUser, "%v", err)
	case !info.IsDir():
		f.fail(check, "name a path in a directory", "%s is not a directory", directory)
	case info.Mode().Perm()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0:
		f.fail(check, "chmod o-w "+directory, "any user can replace the socket %s: its directory is world-writable (mode %04o)", socket, info.Mode().Perm())
	default:
		f.ok(check, "other users cannot replace a socket in %s", directory)
	}
}

// writable examines whether a file can be written, or created.
func writable(f *findings, check, path, otherwise string) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		file.Close()
	}
	if err == nil && check == "audit" {
		f.ok(check, "%s can be written", path)
		return
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.fail(check, ownUser+": "+otherwise, "%v", err)
		return
	}
	// It does not exist, or is replaced as a whole.
	probe, err := os.CreateTemp(filepath.Dir(path), ".kuberelay-doctor-")
	if err != nil {
		do := ownUser
		if errors.Is(err, fs.ErrNotExist) {
			do = "create the directory, or have systemd do that (LogsDirectory=, StateDirectory=)"
		}
		f.fail(check, do+": "+otherwise, "%s cannot be created: %s", path, cause(err))
		return
	}
	probe.Close()
	if err := os.Remove(probe.Name()); err != nil {
		f.warn(check, "remove it", "%v", err)
		return
	}
	f.ok(check, "%s can be written", path)
}

// cause is an error of package os without the name of the temporary file.
func cause(err error) string {
	if wrapped, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Sprintf("%s: %v", filepath.Dir(wrapped.Path), wrapped.Err)
	}
	return err.Error()
}

// unixPath is the path of a Unix socket's address; "" if it is not a file.
func unixPath(address string) string {
	path, ok := strings.CutPrefix(address, "unix:")
	if !ok || strings.HasPrefix(path, "@") {
		return ""
	}
	if path = strings.TrimPrefix(path, "//"); strings.HasPrefix(path, "@") {
		return ""
	}
	return path
}
