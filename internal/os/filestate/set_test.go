package filestate

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestASetHasFilesUnderAllTheirPaths(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.WriteFile(at("a"), nil, 0o600), os.WriteFile(at("b"), nil, 0o600), os.WriteFile(at("other"), nil, 0o600),
		os.Link(at("a"), at("hard")), os.Symlink(at("b"), at("symbolic")),
	)
	if err != nil {
		t.Fatal(err)
	}
	set := NewSet([]string{"", at("a"), at("symbolic"), at("missing")})
	if err := os.WriteFile(at("a"), []byte("rotated"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"a": true, "hard": true, "b": true, "symbolic": true, "other": false, "missing": false} {
		if got := set.Contains(at(name)); got != want {
			t.Errorf("Contains(%s) = %t, want %t", name, got, want)
		}
	}
}
