package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// files examines the files that kuberelay reads and writes on this host.
func (d *doctor) files(cfg *config.Configuration) []Finding {
	f := &findings{of: "this host"}
	d.secrets(f, cfg)
	if path := cfg.Admin.ControlSocket; path != "" {
		socketDirectory(f, "control-socket", path)
	}
	if path := cfg.Audit.File; filepath.IsAbs(path) {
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

// keptContexts reports what the status of a running process would say of the kubeconfigs' contexts.
func (d *doctor) keptContexts(cfg *config.Configuration) []Finding {
	f := &findings{of: "configuration " + d.options.File}
	if err := cfg.KeptContexts.Damage(); err != nil {
		f.warn("configuration", "restore it, or set kubeconfig.context wherever a kubeconfig has several clusters or users", "%v", err)
	}
	for _, difference := range cfg.KeptContexts.Differences() {
		f.warn("configuration", keptcontext.Remedy, "%s", difference)
	}
	return f.list
}

// secrets examines the files that only kuberelay's user should read.
func (d *doctor) secrets(f *findings, cfg *config.Configuration) {
	paths := cfg.SecretFiles()
	good := 0
	for _, path := range paths {
		err := fileperm.ReadableSecret(path)
		if errors.Is(err, fs.ErrNotExist) && d.isOfUnusableCredential(cfg, path) {
			continue // already reported
		}
		if err != nil {
			f.fail("secret-files", "let kuberelay's user read it, and nobody else", "%v", err)
			continue
		}
		good++
	}
	if good == len(paths) && good > 0 {
		f.ok("secret-files", "%s with secrets, each readable only by its owner", message.Count(good, "file"))
	}
}

func (d *doctor) isOfUnusableCredential(cfg *config.Configuration, path string) bool {
	for _, c := range cfg.Credentials {
		if slices.Contains(d.unusable, c.Name) && slices.Contains(c.Files(), path) {
			return true
		}
	}
	return false
}

// socketDirectory examines the directory of a Unix socket.
func socketDirectory(f *findings, check, socket string) {
	directory := filepath.Dir(socket)
	info, err := os.Stat(directory)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.warn(check, createDirectory(directory, "0755", "RuntimeDirectory="), "directory %s is missing", directory)
	case err != nil:
		f.fail(check, "let kuberelay's user enter the directory", "%v", fileperm.Denied(directory, err))
	case !info.IsDir():
		f.fail(check, "name a path in a directory", "%s is not a directory", directory)
	case info.Mode().Perm()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0 && !fileperm.InPod(): // as in fileperm.Kept
		f.fail(check, "run chmod o-w "+message.ShellWord(directory),
			"any user can replace the socket %s: its directory is world-writable (mode %04o)", socket, info.Mode().Perm())
	default:
		f.ok(check, "other users cannot replace a socket in %s", directory)
	}
}

// writable checks that a file can be written or created. otherwise describes what happens if it cannot.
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
		f.fail(check, "let kuberelay's user write the file: "+otherwise, "%v", fileperm.Denied(path, err))
		return
	}
	// It does not exist, or is replaced as a whole.
	switch err := fileperm.Creatable(path); {
	case errors.Is(err, fs.ErrNotExist):
		f.fail(check, createDirectory(filepath.Dir(path), "0700", "LogsDirectory=, StateDirectory=")+": "+otherwise,
			"%s cannot be created: %v", path, err)
	case err != nil:
		f.fail(check, "let kuberelay's user write the directory: "+otherwise, "%s cannot be created: %v", path, err)
	default:
		f.ok(check, "%s can be written", path)
	}
}

// createDirectory is the advice for a missing directory. setting is the systemd option that would create it.
func createDirectory(dir, mode, setting string) string {
	return fmt.Sprintf("run install -d -m %s -o %s %s, or have systemd create it (%s)",
		mode, fileperm.Self(), message.ShellWord(dir), setting)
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
