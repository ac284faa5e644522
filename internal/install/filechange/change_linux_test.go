package filechange

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
}

func wantFile(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	if got, info := string(must(os.ReadFile(path))), must(os.Stat(path)); got != text || info.Mode() != mode {
		t.Errorf("%s has %q and the mode %v, want %q and %v", path, got, info.Mode(), text, mode)
	}
}

func wantEntries(t *testing.T, dir string, count int) {
	t.Helper()
	if entries := must(os.ReadDir(dir)); len(entries) != count {
		t.Errorf("the directory has %v, want %d entries", entries, count)
	}
}

func TestUndoRemovesFilesAndTheirDirectories(t *testing.T) {
	dir := t.TempDir()
	c := Change{Owner: &Owner{UID: os.Geteuid(), GID: os.Getegid()}}
	c.Create(dir+"/a/b/token", true, []byte("secret"))
	c.CreateAtomically(dir+"/config.yaml", false, []byte("public"))
	if err := c.Failure(); err != nil {
		t.Fatal(err)
	}
	wantFile(t, dir+"/a/b/token", "secret", 0o600)
	wantFile(t, dir+"/config.yaml", "public", 0o644)
	if err := c.Undo(); err != nil {
		t.Error(err)
	}
	wantEntries(t, dir, 0)
}

func TestNothingIsCreatedAfterAnError(t *testing.T) {
	for name, fail := range map[string]func(c *Change, existing string){
		"the file exists":             func(c *Change, existing string) { c.Public(existing, nil) },
		"the atomic file exists":      func(c *Change, existing string) { c.CreateAtomically(existing, false, nil) },
		"the directory is a file":     func(c *Change, existing string) { c.Public(existing+"/below", nil) },
		"the caller has had an error": func(c *Change, _ string) { c.Fail(fs.ErrInvalid) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			new(Change).Secret(dir+"/existing", []byte("old"))
			var c Change
			fail(&c, dir+"/existing")
			c.Public(dir+"/next", nil)
			if c.Err() == nil || c.Failure() == nil || filestate.Exists(dir+"/next") || c.Undo() != nil {
				t.Errorf("the change has gone on: %v", c.Err())
			}
			wantFile(t, dir+"/existing", "old", 0o600)
			wantEntries(t, dir, 1)
		})
	}
}

func TestSaveCreatesOrReplaces(t *testing.T) {
	path := t.TempDir() + "/record"
	for _, text := range []string{"first", "second"} {
		if err := Save(nil, path, true, []byte(text)); err != nil {
			t.Fatal(err)
		}
		wantFile(t, path, text, 0o600)
	}
	if err := Save(nil, path+"/below", true, nil); err == nil {
		t.Error("a file was saved below a file")
	}
}

func TestReplaceCompletesTheChange(t *testing.T) {
	dir := t.TempDir()
	path := dir + "/backup"
	write(t, path, "old")
	seen := ""
	c := Change{Private: []string{path}, BeforeRename: func([]Replacement) { seen = string(filestate.Content(path)) }}
	c.Public(dir+"/new", nil)
	if err := errors.Join(c.Replace([]Replacement{{path, []byte("new")}}), c.Undo()); err != nil || seen != "old" {
		t.Errorf("%v; before the rename: %q", err, seen)
	}
	wantFile(t, path, "new", 0o600)
	wantEntries(t, dir, 2)
}

func TestNothingIsReplacedAfterAnEditOrAFailedStep(t *testing.T) {
	for name, step := range map[string]func(dir string) error{
		"the step fails":           func(string) error { return fs.ErrInvalid },
		"the source is edited":     func(dir string) error { return os.WriteFile(dir+"/source", nil, 0o600) },
		"a replaced one is edited": func(dir string) error { return os.WriteFile(dir+"/second", nil, 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, file := range []string{"/source", "/first", "/second"} {
				write(t, dir+file, "old")
			}
			c := Change{Before: NewSnapshot(dir+"/source", []byte("old"), dir+"/first", dir+"/second")}
			files := []Replacement{{dir + "/first", []byte("new")}, {dir + "/second", []byte("new")}}
			err := c.ReplaceAfter(files, func() error { return step(dir) })
			if err == nil || c.Undo() != nil || string(filestate.Content(dir+"/first")) != "old" {
				t.Errorf("a file was replaced: %v", err)
			}
			wantEntries(t, dir, 3)
		})
	}
}

func TestAFailedFirstRenameIsUndone(t *testing.T) {
	dir, c := t.TempDir(), new(Change)
	irreplaceable := filepath.Join(dir, "config.yaml")
	if err := os.Mkdir(irreplaceable, 0o700); err != nil {
		t.Fatal(err)
	}
	c.Public(filepath.Join(dir, "host.yaml"), nil)
	if _, ok := errors.AsType[*os.LinkError](c.Replace([]Replacement{{Path: irreplaceable, Content: nil}})); !ok {
		t.Fatal("the rename did not fail")
	}
	if err, left := c.Undo(), must(os.ReadDir(dir)); err != nil || len(left) != 1 {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestReplaceFollowsNoLinkOfAnotherUser(t *testing.T) {
	for _, given := range []string{"link", "links", "files"} {
		root := t.TempDir()
		in := map[string]string{"links": filepath.Join(root, "links"), "files": filepath.Join(root, "files"), "link": filepath.Join(root, "links", "token")}
		target := filepath.Join(in["files"], "token")
		os.Mkdir(in["links"], 0o755)
		os.Mkdir(in["files"], 0o755)
		write(t, target, "old")
		os.Symlink(target, in["link"])
		if os.Lchown(in[given], 1234, 1234) != nil { // only root can; other users make the directories writable for all
			for _, dir := range []string{filepath.Dir(root), root, in["links"]} {
				os.Chmod(dir, 0o777)
			}
		}
		err := new(Change).Replace([]Replacement{{Path: in["link"], Content: []byte("new")}})
		if err == nil || !strings.Contains(err.Error(), "could redirect") || string(must(os.ReadFile(target))) != "old" {
			t.Errorf("%s belongs to another user: %v", in[given], err)
		}
	}
}
