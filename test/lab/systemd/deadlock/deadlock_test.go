//go:build mutants

package deadlock

import (
	"path/filepath"
	"testing"
)

func TestDeadlocksApplyAndCompile(t *testing.T) {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	if err := Build(t.Context(), root, t.TempDir(), "./daemon"); err != nil {
		t.Fatal(err)
	}
}
