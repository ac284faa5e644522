package fileperm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// withoutPrivileges runs f on a thread that the modes of files apply to, even if the user is root.
func withoutPrivileges(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // for ever: the thread ends with the goroutine
		_ = syscall.Setfsuid(65534)
		f()
	}()
	<-done
}

func TestAFileThatCannotBeOpenedHasItsRemedy(t *testing.T) {
	dir := publicDir(t)
	file, closed := filepath.Join(dir, "file"), filepath.Join(dir, "closed")
	if err := errors.Join(os.WriteFile(file, nil, 0), os.Mkdir(closed, 0)); err != nil {
		t.Fatal(err)
	}
	withoutPrivileges(func() {
		for want, err := range map[string]error{
			"run chmod 600 " + file:   ReadableSecret(file),
			"run chmod a+r " + file:   ReadablePublic(file),
			"run chmod a+x " + closed: ReadableSecret(filepath.Join(closed, "below", "file")),
		} {
			if !errors.Is(err, fs.ErrPermission) || errors.As(err, new(*Error)) || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%v, want a lack of permission and %q", err, want)
			}
		}
	})
	if err := os.Chmod(file, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(ReadableSecret(file), ReadablePublic(file)); err != nil {
		t.Error(err)
	}
	if err := ReadableSecret(file + ".missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v, want that it is missing", err)
	}
}

func TestAFileThatWasGivenAway(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	before, _ := os.Stat(path)
	if !SameOwner(before, before) {
		t.Error("the file differs from itself")
	}
	for _, ids := range [][2]int{{0, 1234}, {1234, 0}} {
		if os.Chown(path, ids[0], ids[1]) != nil {
			return // only root can
		}
		if uid, gid, ok := Owner(path); !ok || [2]int{uid, gid} != ids {
			t.Errorf("the owner is %d:%d, want %v", uid, gid, ids)
		}
		if after, _ := os.Stat(path); SameOwner(before, after) {
			t.Errorf("the change to %v is not seen", ids)
		}
	}
	if err := Denied(path, fs.ErrPermission); !strings.HasSuffix(err.Error(), "run chown root "+path) {
		t.Errorf("%v, want the file given to this user", err)
	}
}

func TestNoAdviceTakesAFileFromAPerson(t *testing.T) {
	home := filepath.Join(publicDir(t), "home")
	file := filepath.Join(home, "config")
	if err := errors.Join(os.Mkdir(home, 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	refusals := []error{personalError(file, 1234)}
	if errors.Join(os.Chown(home, 1234, 0), os.Chown(file, 1234, 0)) == nil { // only root can
		refusals = append(refusals, ReadableSecret(file))
		withoutPrivileges(func() { refusals = append(refusals, ReadableSecret(file)) })
	}
	for _, err := range refusals {
		if err == nil || strings.Contains(err.Error(), "chown") || !strings.Contains(err.Error(), "users add") {
			t.Errorf("%v, want a copy advised", err)
		}
	}
}
