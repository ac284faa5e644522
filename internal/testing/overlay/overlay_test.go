package overlay

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChangesAddUpAndLeaveTheSourceAlone(t *testing.T) {
	root := t.TempDir()
	source := filepath.Join(root, "a.go")
	if err := os.WriteFile(source, []byte("one two two"), 0o600); err != nil {
		t.Fatal(err)
	}
	o := New(root)
	for _, stale := range [][2]string{{"a.go", "two"}, {"a.go", "three"}, {"gone.go", "one"}} {
		if err := o.Replace(stale[0], stale[1], ""); !errors.Is(err, ErrStale) {
			t.Errorf("replacing %q in %s: %v, want %v", stale[1], stale[0], err, ErrStale)
		}
	}
	if err := errors.Join(o.Replace("a.go", "one", "1"), o.Replace("a.go", "1 two", "1 2")); err != nil {
		t.Fatal(err)
	}
	path, err := o.Write(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var list struct{ Replace map[string]string }
	if err := json.Unmarshal([]byte(read(t, path)), &list); err != nil {
		t.Fatal(err)
	}
	if got := read(t, list.Replace[source]); got != "1 2 two" {
		t.Errorf("the build gets %q, want both changes", got)
	}
	if got := read(t, source); got != "one two two" {
		t.Errorf("the source has become %q", got)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestAPlantedFaultHasASwitch(t *testing.T) {
	o := New(t.TempDir())
	o.Add("p/a.go", "package p\n\nvar limit = 1\n")
	if err := o.Plant("no limit", "p/a.go", "2", "0"); !errors.Is(err, ErrStale) {
		t.Errorf("planting in a text that is gone: %v, want %v", err, ErrStale)
	}
	if err := o.Plant("no limit", "p/a.go", "1", "plantedOr(@, 0, 1)"); err != nil {
		t.Fatal(err)
	}
	if got, _ := o.Read("p/a.go"); !strings.Contains(got, `plantedOr("no limit", 0, 1)`) {
		t.Errorf("the source has become %q", got)
	}
	if got, _ := o.Read("p/planted.go"); !strings.HasPrefix(got, "package p\n") || !strings.Contains(got, FaultEnv) {
		t.Errorf("the switch is %q", got)
	}
}
