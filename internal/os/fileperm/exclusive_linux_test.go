package fileperm

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWhoControlsAPath(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can give a file away
	}
	const ann, bob = 61234, 61235
	dir := t.TempDir()
	os.Mkdir(filepath.Join(dir, "home"), 0o755)
	for _, name := range []string{"root", "ann", "home/ann", "home/bob"} {
		os.WriteFile(filepath.Join(dir, name), nil, 0o600)
	}
	os.Symlink("root", filepath.Join(dir, "link"))
	for name, uid := range map[string]int{"ann": ann, "home": ann, "home/ann": ann, "home/bob": bob, "link": bob} {
		if err := os.Lchown(filepath.Join(dir, name), uid, uid); err != nil {
			t.Fatal(err)
		}
	}
	type verdict struct{ owned, exclusive bool }
	for name, want := range map[string]verdict{
		"root": {true, true}, "ann": {true, true}, "home/ann": {true, false}, "home/bob": {}, "link": {}, "gone": {},
	} {
		path := filepath.Join(dir, name)
		if got := (verdict{ControlledBy(path, ann) == nil, Exclusive(path, ann)}); got != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}
