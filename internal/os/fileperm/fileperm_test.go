//go:build unix

package fileperm

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAdviceAboutTheFileOfAnotherUser(t *testing.T) {
	for name, c := range map[string]struct {
		mode          os.FileMode
		owner, reader string
		want          string // the end of the message
	}{
		"the service's secret, read by root":     {0o600, "kuberelay", "root", "as systemctl start kuberelay does"},
		"the service's secret, read by a person": {0o600, "kuberelay", "alice", "run it as root, or start the service with systemctl"},
		"a person's secret, read by the service": {0o600, "alice", "kuberelay", "run chown kuberelay '/a b'"},
		"a person's public file":                 {0o644, "alice", "kuberelay", "run chown root '/a b'"},
		"a person's directory":                   {os.ModeDir | 0o755, "alice", "kuberelay", "run chown kuberelay '/a b'"},
		"a person's file, read by root":          {0o600, "alice", "root", "run kuberelay as that user; only if it is meant to run as root, run chown root '/a b'"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := wrongOwnerError("/a b", c.mode, 1001, c.owner, c.reader); !strings.HasSuffix(err.Error(), c.want) {
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

// TestProgramsThatOthersCanReplace: writing the folder is as good as writing the
// program.
func TestProgramsThatOthersCanReplace(t *testing.T) {
	for name, c := range map[string]struct {
		folder, file os.FileMode
		want         string
	}{
		"for nobody else":            {0o755, 0o755, ""},
		"a program for everybody":    {0o755, 0o777, "run chmod go-w "},
		"a folder for everybody":     {0o777, 0o755, "is in a directory that others can write"},
		"a folder like /tmp":         {os.ModeSticky | 0o777, 0o755, ""},
		"a folder of a system group": {0o775, 0o755, ""}, // as /usr/local/bin on Debian
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(publicDir(t), "bin")
			path, link := filepath.Join(dir, "plugin"), filepath.Join(t.TempDir(), "link")
			if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(path, nil, 0o600), os.Chmod(path, c.file), os.Chmod(dir, c.folder), os.Symlink(path, link)); err != nil {
				t.Fatal(err)
			}
			if os.Geteuid() == 0 {
				if err := os.Chown(dir, 0, 50); err != nil {
					t.Fatal(err)
				}
			} else if c.folder == 0o775 {
				return // who is not root cannot give it to a system group
			}
			for _, p := range []string{path, link} {
				if err := Program(p); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
					t.Errorf("%s: %v, want %q", p, err, c.want)
				}
			}
		})
	}
}

// TestAFolderOfAnotherUserIsRefused: its owner could replace the program.
func TestAFolderOfAnotherUserIsRefused(t *testing.T) {
	if os.Geteuid() != 0 {
		return // who is not root cannot give a folder away
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "plugin")
	if err := errors.Join(os.WriteFile(path, nil, 0o700), os.Chown(dir, 1234, 0)); err != nil {
		t.Fatal(err)
	}
	if err := Program(path); err == nil || !strings.Contains(err.Error(), "owned by user ID 1234") {
		t.Errorf("%v, want the folder's owner in it", err)
	}
}

// publicDir returns a temporary directory that everybody may enter.
func publicDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Whoever can replace a symlink can point it at a trusted file for the check, and at
// their own for the run.
func TestEveryNameOnTheWayCounts(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Chdir(publicDir(t))
	dir := func(name string, mode os.FileMode) error {
		return errors.Join(os.Mkdir(name, mode), os.Chmod(name, mode))
	}
	err := errors.Join(
		dir("safe", 0o755), dir("open", 0o777), dir("open/below", 0o755), dir("sticky", os.ModeSticky|0o777),
		dir("private", 0o700), dir("private/open", 0o777), dir("of-users", 0o775),
		os.WriteFile("safe/file", nil, 0o700), os.WriteFile("private/open/file", nil, 0o700), os.WriteFile("of-users/file", nil, 0o700),
		os.Symlink("file", "safe/link"), os.Symlink("../safe/file", "open/link"), os.Symlink("../open/link", "safe/detour"),
		os.Symlink("../safe", "open/to-safe"), os.Symlink("../open/below", "safe/to-below"), os.Symlink("../safe/file", "sticky/link"),
	)
	const open = "is in a directory that others can write"
	wants := map[string]string{
		"safe/file": "", "safe/link": "", "private/open/file": "",
		"open/missing": open, "open/link": open, "safe/detour": open, "open/to-safe/file": open, "safe/to-below/../link": open,
	}
	if os.Geteuid() == 0 { // who is not root cannot give anything away
		err = errors.Join(err, os.Lchown("sticky/link", 1234, 0), os.Chown("of-users", 0, usersGroup))
		wants["sticky/link"], wants["of-users/file"] = "run chown -h root ", open
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range wants {
		for _, err := range []error{Program(path), Kept(path)} {
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", path, err, want)
			}
		}
	}
}

func TestWhereAFileWillBeKept(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	dir := publicDir(t)
	path, loop := filepath.Join(dir, "not", "yet"), filepath.Join(dir, "loop")
	if err := errors.Join(Kept(path), os.Symlink(loop, loop)); err != nil {
		t.Fatal(err)
	}
	if err := Kept(loop); err == nil || !strings.Contains(err.Error(), "loop of symlinks") {
		t.Errorf("%v, want the loop named", err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := Kept(path); err == nil || !strings.Contains(err.Error(), "they could remove or replace the file") {
		t.Errorf("%v, want it refused", err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
	if err := Kept(path); err != nil {
		t.Errorf("in a pod: %v", err)
	}
}

func TestCommands(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	open := filepath.Join(dir, "open")
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "safe"), nil, 0o700), os.WriteFile(open, nil, 0o700), os.Chmod(open, 0o777)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"safe": nil, "missing": exec.ErrNotFound, filepath.Join(dir, "missing"): os.ErrNotExist} {
		if err := Command(exec.CommandContext(t.Context(), name)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
	if err := Command(exec.CommandContext(t.Context(), "open")); !errors.As(err, new(*Error)) {
		t.Errorf("a program that others can write: %v, want it refused", err)
	}
}
