package filestate

import "testing"

func TestSameFileComparesFilesAndNotPaths(t *testing.T) {
	dir := t.TempDir()
	for paths, want := range map[[2]string]bool{
		{dir, dir + "/."}:              true,
		{dir, t.TempDir()}:             false,
		{dir + "/none", dir + "/none"}: false,
	} {
		if got := SameFile(paths[0], paths[1]); got != want {
			t.Errorf("%q: got %t, want %t", paths, got, want)
		}
	}
}
