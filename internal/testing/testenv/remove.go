package testenv

import (
	"os"
	"testing"
)

// RemoveAtOnce removes a directory in which a running daemon may create files. [os.RemoveAll] alone
// would fail if a file appeared after it had emptied the directory.
func RemoveAtOnce(t testing.TB, dir string) {
	t.Helper()
	aside := dir + ".removed"
	if err := os.Rename(dir, aside); err != nil {
		t.Fatal(err)
	}
	_ = os.RemoveAll(aside) // A call that began before the rename may still add a file.
}
